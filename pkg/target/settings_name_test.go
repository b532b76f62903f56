package target

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestSettingsAreReadUnderBothNames(t *testing.T) {
	file := File{TokenFile: filepath.Join(t.TempDir(), "missing")}
	for name, opts := range map[string]Options{"Settings": {Settings: file}, "Told": {Told: file}} {
		if err := opts.CheckFiles(); err == nil || !strings.Contains(err.Error(), "tokenFile") {
			t.Errorf("%s: got %v, want an error about tokenFile", name, err)
		}
	}
}
