package released

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
)

// GoFlags are the flags of every build of a program that runs in a cluster. Builds with the same flags share compiled
// libraries in Go's cache.
const GoFlags = "-mod=readonly -trimpath -buildvcs=false -pgo=off -gcflags=all=-dwarf=false"

var (
	probers = map[string][]byte{} // by architecture
	// probersLock is a channel, so that a caller can stop waiting for another caller's build.
	probersLock = make(chan struct{}, 1)
)

// ProberFile returns the name, in the directory Programs, of the prober for an architecture other than the release's.
func ProberFile(arch string) string { return "prober-" + arch }

// Prober returns the static prober for Linux on an architecture, such as arm64. It reads the prober from the release,
// or else compiles it, once per process.
func Prober(ctx context.Context, arch string) ([]byte, error) {
	select {
	case probersLock <- struct{}{}:
		defer func() { <-probersLock }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	if program, ok := probers[arch]; ok {
		return program, nil
	}
	program, err := findProber(ctx, Dir(), arch)
	if err != nil {
		return nil, err
	}
	probers[arch] = program
	return program, nil
}

func findProber(ctx context.Context, release, arch string) ([]byte, error) {
	if release != "" {
		name := ProberFile(arch)
		if arch == runtime.GOARCH {
			name = "prober"
		}
		program, err := os.ReadFile(filepath.Join(release, Programs, name))
		if err != nil {
			return nil, fmt.Errorf("this release has no prober for %s nodes: %w", arch, err)
		}
		return program, nil
	}
	// The prober must match this program, so the program's own sources take precedence over the working directory.
	program, _ := os.Executable() // without it, the other locations remain
	_, file, _, _ := runtime.Caller(0)
	root := cmp.Or(Source(), checkoutAbove(filepath.Dir(program)), vendoringAbove(file), Checkout())
	if dir, err := os.Getwd(); root == "" && err == nil {
		root = vendoringAbove(dir)
	}
	if root == "" {
		var err error
		if root, err = Module(); err != nil {
			return nil, fmt.Errorf("the prober is built from source, but %w", err)
		}
	}
	return compileProber(ctx, root, arch)
}

// proberPackage is the prober's directory in this module.
const proberPackage = "pkg/probe/cmd/prober"

// vendoringAbove returns the nearest directory, from an absolute path up, that has the prober in its directory vendor.
func vendoringAbove(path string) string {
	for ; filepath.IsAbs(path) && path != filepath.Dir(path); path = filepath.Dir(path) {
		if vendorsProber(path) {
			return path
		}
	}
	return ""
}

func vendorsProber(root string) bool {
	_, err := os.Stat(filepath.Join(root, "vendor", modulePath, proberPackage, "main.go"))
	return err == nil
}

// compileProber compiles the prober in a checkout, or in a module that vendors it.
func compileProber(ctx context.Context, root, arch string) (_ []byte, err error) {
	if _, err := exec.LookPath("go"); err != nil {
		return nil, fmt.Errorf("the prober is built from source, but %w", errNoGo)
	}
	work, err := os.MkdirTemp("", "vaultproof-prober-")
	if err != nil {
		return nil, fmt.Errorf("creating a directory to compile the prober in: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	slog.Info("compiling the prober", "architecture", arch)
	file := filepath.Join(work, "prober")
	build := exec.CommandContext(ctx, "go", "build", "-ldflags", "-s -w", "-o", file)
	if vendorsProber(root) {
		build.Args = append(build.Args, "-mod=vendor", modulePath+"/"+proberPackage)
	} else {
		build.Args = append(build.Args, "./"+proberPackage)
	}
	build.Dir = root
	// The nodes may have older CPUs than this machine. With GOTMPDIR, an interrupted build leaves no files.
	build.Env = append(build.Environ(), "GOOS=linux", "GOARCH="+arch, "GOAMD64=v1", "GOARM64=v8.0", "CGO_ENABLED=0",
		"GOWORK=off", "GOFLAGS="+GoFlags, "GOTMPDIR="+work)
	if out, err := build.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("compiling the prober for %s in %s: %w (%s)", arch, root, cmp.Or(context.Cause(ctx), err), strings.Join(strings.Fields(string(out)), " "))
	}
	return os.ReadFile(file)
}
