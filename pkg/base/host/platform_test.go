package host_test

import (
	"io"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/base/host"
	"github.com/vaultproof/vaultproof/suites/internal/cli"
)

func TestKindCommandsRequireOnlyDockerOnMacOS(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("PATH", t.TempDir())
	defer func(system string) { host.OS = system }(host.OS)
	host.OS = "darwin"
	for _, name := range []string{"up", "cluster", "images"} {
		err := cli.Run(t.Context(), []string{name, "--artifacts", t.TempDir()}, io.Discard, io.Discard)
		if err == nil || !strings.Contains(err.Error(), "Docker") || strings.Contains(err.Error(), "Linux") {
			t.Errorf("%s: error %v, want one about the missing Docker", name, err)
		}
	}
}
