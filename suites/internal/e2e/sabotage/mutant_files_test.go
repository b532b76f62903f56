//go:build e2e

package e2e

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
)

// verifyFiles requires that the page explains the defect, and that no file of the run has a key, although the run does
// not know the keys.
func (d *deployedMutant) verifyFiles(t *testing.T, m mutant, artifacts string) {
	page, err := os.ReadFile(filepath.Join(artifacts, "latest", "report.html"))
	harness.Must(t, err)
	if !strings.Contains(string(page), m.explains) {
		t.Errorf("report.html does not mention %q", m.explains)
	}
	needles := []leak.Needle{{Name: "root token", Value: []byte(d.vault.Token)}}
	for _, key := range d.vault.Keys {
		needles = append(needles, leak.Needle{Name: "unseal key", Value: []byte(key)})
	}
	scanner, err := leak.NewTested(needles...)
	harness.Must(t, err)
	harness.Must(t, filepath.WalkDir(artifacts, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(path)
		for _, finding := range scanner.ScanBytes(content) {
			t.Errorf("%s: %s", path, finding)
		}
		return err
	}))
}
