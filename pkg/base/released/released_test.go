package released

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestDir(t *testing.T) {
	dir := t.TempDir()
	program := filepath.Join(dir, "vaultproof")
	if got := dirOf(program); got != "" {
		t.Errorf("a standalone program is detected as a release in %s", got)
	}
	if err := os.Mkdir(filepath.Join(dir, Programs), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, Programs, "bootstrap"), nil, 0o755); err != nil {
		t.Fatal(err)
	}
	if got := dirOf(program); got != dir {
		t.Errorf("the release is in %q, want %s", got, dir)
	}
}

// TestMakeInstall runs the recipe of the Makefile with a placeholder for the program.
func TestMakeInstall(t *testing.T) {
	testprogram.System(t, "make")
	dir, err := filepath.EvalSymlinks(t.TempDir())
	testutil.Must(t, err)
	tool, prefix := filepath.Join(dir, "tool"), filepath.Join(dir, "my prefix")
	testutil.Must(t, os.WriteFile(tool, nil, 0o755))
	if got := sourceOf(tool); got != "" {
		t.Errorf("a program that was not installed has sources in %s", got)
	}
	install := func(prefix string) ([]byte, error) {
		cmd := exec.CommandContext(t.Context(), "make", "-C", "../../..", "-o", "tool", "install", "TOOL="+tool, "PREFIX="+prefix)
		cmd.Env = []string{"PATH=" + os.Getenv("PATH")} // without the settings of the make that runs this test
		return cmd.CombinedOutput()
	}
	for _, bad := range []string{"", "~/.local", "relative"} {
		if out, err := install(bad); err == nil || !bytes.Contains(out, []byte("must be an absolute path")) {
			t.Fatalf("PREFIX=%s is not refused (%v):\n%s", bad, err, out)
		}
	}

	stale := filepath.Join(prefix, "share", "vaultproof", "source", "stale.go")
	testutil.Must(t, os.MkdirAll(filepath.Dir(stale), 0o755))
	testutil.Must(t, os.WriteFile(stale, nil, 0o644))
	if out, err := install(prefix); err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	if _, err := os.Stat(stale); err == nil {
		t.Error("a file of the previous installation is still there")
	}
	program, link := filepath.Join(prefix, "bin", "vaultproof"), filepath.Join(dir, "link")
	testutil.Must(t, os.Symlink(program, link))
	for _, path := range []string{program, link} {
		if got, want := sourceOf(path), filepath.Dir(stale); got != want {
			t.Errorf("the sources of %s are in %q, want %s", path, got, want)
		}
	}
	for _, name := range []string{"go.sum", "bootstrap/main.go", "deploy/images/internal/_modules/cluster/go.mod.txt"} {
		_, err := os.Stat(filepath.Join(filepath.Dir(stale), name))
		testutil.Must(t, err)
	}
}
