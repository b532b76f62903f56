package cli

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	_ "github.com/vaultproof/vaultproof/suites" // all checks
)

// isolate hides this machine's clusters, kubeconfigs, tokens and programs from a test.
func isolate(t *testing.T) {
	t.Helper()
	for _, name := range []string{"XDG_CACHE_HOME", "HOME", "PATH"} {
		t.Setenv(name, t.TempDir())
	}
	for _, name := range []string{"KUBECONFIG", "KUBERNETES_SERVICE_HOST", "VAULT_TOKEN", "DOCKER_HOST"} {
		t.Setenv(name, "")
	}
}

func execute(t *testing.T, args ...string) (stdout, stderr string, err error) {
	t.Helper()
	var out, log strings.Builder
	err = Run(t.Context(), args, &out, &log)
	return out.String(), log.String(), err
}

func executeJSON[T any](t *testing.T, args ...string) (value T) {
	t.Helper()
	out, _, err := execute(t, args...)
	if err == nil {
		err = json.Unmarshal([]byte(out), &value)
	}
	if err != nil {
		t.Fatalf("%q: %v:\n%s", args, err, out)
	}
	return value
}

// writeFile creates a file, and its directory, and returns its path.
func writeFile(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}
