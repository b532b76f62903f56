package testprogram

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
)

// Build compiles the main package in dir with these build tags and returns the path of the program. It inherits
// the settings of the environment, so that it reuses the libraries that `go test` has compiled.
func Build(t testing.TB, dir string, tags ...string) string {
	t.Helper()
	Integration(t)
	dir = absolute(t, dir)
	program := filepath.Join(t.TempDir(), filepath.Base(dir))
	// Unlike `go build`, `go run` caches the linked program. With -exec, it copies the program instead of running it.
	build := exec.CommandContext(t.Context(), System(t, "go"), "run", "-ldflags=-s -w", "-tags="+strings.Join(tags, ","), "-exec=cp", ".", program)
	build.Dir = dir
	if withoutCgo() {
		build.Env = append(build.Environ(), "CGO_ENABLED=0")
	}
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building %s: %v\n%s", dir, err, out)
	}
	trackSources(t, dir)
	return program
}

// withoutCgo reports whether this test needs a program without cgo, as the images have it. An end-to-end test runs the
// program in a pod. The race detector enables cgo only for the test binary, whose libraries the program cannot reuse.
func withoutCgo() bool {
	info, ok := debug.ReadBuildInfo()
	return !ok || slices.ContainsFunc(info.Settings, func(s debug.BuildSetting) bool {
		return s.Key == "-race" || s.Key == "-tags" && slices.Contains(strings.Split(s.Value, ","), "e2e")
	})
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
		_, err := os.ReadDir(strings.TrimSuffix(source, "\n"))
		must(t, err)
	}
}
