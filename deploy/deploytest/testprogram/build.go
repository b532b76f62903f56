package testprogram

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Build compiles the main package in dir with these build tags and returns the path of the program.
func Build(t testing.TB, dir string, tags ...string) string {
	t.Helper()
	Integration(t)
	dir = absolute(t, dir)
	program := filepath.Join(t.TempDir(), filepath.Base(dir))
	// Unlike `go build`, `go run` caches the linked program. With -exec, it copies the program instead of running it.
	build := exec.CommandContext(t.Context(), System(t, "go"), "run", "-trimpath", "-ldflags=-s -w", "-tags="+strings.Join(tags, ","), "-exec=cp", ".", program)
	build.Dir = dir
	// The images are built without cgo. The race detector enables it, which would compile most libraries again.
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building %s: %v\n%s", dir, err, out)
	}
	trackSources(t, dir)
	return program
}

// trackSources lists the directories of the program's packages in this module. Go's test cache sees only
// the files that the test process opens, and would otherwise keep a result after the program has changed.
func trackSources(t testing.TB, dir string) {
	t.Helper()
	list := exec.CommandContext(t.Context(), System(t, "go"), "list", "-deps", "-f", "{{if and .Module .Module.Main}}{{.Dir}}{{end}}", ".")
	list.Dir = dir
	out, err := list.Output()
	if err != nil {
		t.Fatalf("listing the packages of %s: %v", dir, err)
	}
	for source := range strings.Lines(string(out)) {
		if _, err := os.ReadDir(strings.TrimSuffix(source, "\n")); err != nil {
			t.Fatal(err)
		}
	}
}
