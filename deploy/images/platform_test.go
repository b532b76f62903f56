package images

import (
	"debug/elf"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/base/child"
	"github.com/vaultproof/vaultproof/pkg/base/released"
)

func TestProgramsInImagesAreForLinux(t *testing.T) {
	t.Setenv("GOOS", "darwin")
	root, out := module(t, "bootstrap/main.go", "package main\n\nfunc main() {}\n"), t.TempDir()
	if err := writeProgram(t.Context(), newCatalogue(root).bootstrap, out); err != nil {
		t.Fatal(err)
	}
	program, err := elf.Open(filepath.Join(out, "bootstrap"))
	if err != nil {
		t.Fatalf("the program is not a Linux executable: %v", err)
	}
	program.Close()
}

func TestMacOSPublishesWhatGoCompiles(t *testing.T) {
	defer func(system string) { child.HostOS = system }(child.HostOS)
	child.HostOS = "darwin"
	for _, arch := range Architectures {
		for _, ref := range []string{BootstrapRef, ProberRef, TenantAppRef, SuitesRef} {
			if _, err := toArch(t, ref, arch); err != nil {
				t.Errorf("%s for %s: %v", ref, arch, err)
			}
		}
	}
	for _, ref := range []string{PortableVaultRef, TraefikRef, ChaosControllerRef, ChaosDaemonRef, PauseRef} {
		if _, err := toArch(t, ref, runtime.GOARCH); err == nil || !strings.Contains(err.Error(), "requires Linux") {
			t.Errorf("%s: error %v, want one that says it requires Linux", ref, err)
		}
	}
}

func TestMacOSDoesNotBuildTheNode(t *testing.T) {
	defer func(system string) { child.HostOS = system }(child.HostOS)
	child.HostOS = "darwin"
	if _, err := new(Builder).Ensure(t.Context(), Build); err == nil || !strings.Contains(err.Error(), "--images pull") {
		t.Errorf("error %v, want one that suggests pulling", err)
	}
}

// The compiler's failure would end `images push` before it has pushed the other images.
func TestReleaseDoesNotCompileTheSuites(t *testing.T) {
	r := &run{root: t.TempDir(), store: store{dir: t.TempDir()}}
	if err := os.Mkdir(filepath.Join(r.root, released.Programs), 0o755); err != nil {
		t.Fatal(err)
	}
	if _, err := suitesImage(r.root).forArch(r, runtime.GOARCH, map[string]*component{}); err == nil || !strings.Contains(err.Error(), "make install") {
		t.Errorf("error %v, want one that suggests `make install`", err)
	}
}
