//go:build unix

package secretfile

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestAPipeIsReadOnceByEitherPath(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	pipe := filepath.Join(dir, "keys")
	testutil.Must(t, syscall.Mkfifo(pipe, 0o600))
	go func() { _ = os.WriteFile(pipe, []byte(key1), 0o600) }()
	_, err := Read("keys")
	testutil.Must(t, err)
	testutil.Must(t, os.Remove(pipe)) // so that a second read fails instead of blocking

	content, err := Read(pipe)
	testutil.Must(t, err)
	if string(content) != key1 {
		t.Errorf("got %q, want the key", content)
	}
}
