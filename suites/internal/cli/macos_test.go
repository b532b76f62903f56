package cli

import (
	"io"
	"strings"
	"testing"

	process "github.com/vaultproof/vaultproof/pkg/base/child"
)

func TestKindCommandsRequireOnlyDockerOnMacOS(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("PATH", t.TempDir())
	defer func(system string) { process.HostOS = system }(process.HostOS)
	process.HostOS = "darwin"
	for _, name := range []string{"up", "cluster", "images"} {
		err := Run(t.Context(), []string{name, "--artifacts", t.TempDir()}, io.Discard, io.Discard)
		if err == nil || !strings.Contains(err.Error(), "Docker") || strings.Contains(err.Error(), "Linux") {
			t.Errorf("%s: error %v, want one about the missing Docker", name, err)
		}
	}
}
