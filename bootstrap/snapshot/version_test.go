package snapshot

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestSnapshotsOfEveryReleaseHaveAVersion(t *testing.T) {
	g := NewWithT(t)
	files, err := filepath.Glob("../internal/drill/testdata/*/snapshots/*.snap")
	testutil.Must(t, err)
	g.Expect(files).NotTo(BeEmpty())
	for _, file := range files {
		content, err := os.ReadFile(file)
		testutil.Must(t, err)
		version, err := VaultVersion(bytes.NewReader(content))
		testutil.Must(t, err)
		g.Expect(version.String()).To(BeElementOf("1.21.4", "2.0.1"), file)
	}
}
