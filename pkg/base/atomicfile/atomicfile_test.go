package atomicfile

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestWrite(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "report.json")
	content := func(text string) func(io.Writer) error {
		return func(w io.Writer) error { _, err := io.WriteString(w, text); return err }
	}
	long := strings.Repeat("new", 1<<16)
	for _, text := range []string{"old", long} {
		if err := Write(path, content(text)); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(path); err != nil || string(got) != text {
			t.Fatalf("%d bytes (%v), want %d", len(got), err, len(text))
		}
	}
	if about, err := os.Stat(path); err != nil || about.Mode().Perm() != 0o600 {
		t.Errorf("%v (%v), want a private file", about, err)
	}
	broken := errors.New("no more")
	half := func(w io.Writer) error { return errors.Join(content(long)(w), broken) }
	if err := Write(path, half); !errors.Is(err, broken) {
		t.Errorf("a write that fails: %v", err)
	}
	if got, _ := os.ReadFile(path); string(got) != long {
		t.Error("a write that fails replaces the file")
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) != 1 {
		t.Errorf("the directory has %v (%v), want only the file", files, err)
	}
	if err := Write(dir, content("")); err == nil {
		t.Error("a folder is replaced")
	}
}
