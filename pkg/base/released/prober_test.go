package released

import (
	"bytes"
	"debug/elf"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestProberOfARelease(t *testing.T) {
	release := t.TempDir()
	testutil.WriteFile(t, filepath.Join(release, Programs, "prober"), "native")
	testutil.WriteFile(t, filepath.Join(release, Programs, ProberFile("riscv64")), "other")
	t.Setenv("PATH", t.TempDir()) // a release does not require Go
	for arch, want := range map[string]string{runtime.GOARCH: "native", "riscv64": "other"} {
		if got, err := findProber(t.Context(), release, arch); err != nil || string(got) != want {
			t.Errorf("the prober for %s is %q (%v), want %q", arch, got, err, want)
		}
	}
	if _, err := findProber(t.Context(), release, "mips"); err == nil || !strings.Contains(err.Error(), "no prober for mips nodes") {
		t.Errorf("an architecture that the release lacks: %v", err)
	}
	if _, err := findProber(t.Context(), "", "arm64"); err == nil || !strings.Contains(err.Error(), "Go is not installed") {
		t.Errorf("without a release and without Go: %v", err)
	}
}

// The sources are a small module, because a cross-compilation of the real prober takes long without a cache.
func TestProberIsCompiledForTheNodesFromAReplaceDirective(t *testing.T) {
	testprogram.Integration(t)
	dir, temp := t.TempDir(), t.TempDir()
	testutil.WriteFile(t, filepath.Join(dir, "checkout", "go.mod"), "module "+modulePath+"\n\ngo 1.26.0\n")
	testutil.WriteFile(t, filepath.Join(dir, "checkout", "pkg/probe/cmd/prober/main.go"), "package main\n\nfunc main() {}\n")
	testutil.WriteFile(t, filepath.Join(dir, "tests", "go.mod"), "module example.org/tests\n\ngo 1.26.0\n\nrequire "+modulePath+" v0.0.0\n\nreplace "+modulePath+" => ../checkout\n")
	t.Chdir(filepath.Join(dir, "tests"))
	t.Setenv("GOWORK", "off")
	t.Setenv("GOOS", "darwin") // the user's settings must not apply
	t.Setenv("TMPDIR", temp)
	program, err := compileProber(t.Context(), requiredDir(t.Context()), "arm64")
	if err != nil {
		t.Fatal(err)
	}
	file, err := elf.NewFile(bytes.NewReader(program))
	if err != nil || file.Machine != elf.EM_AARCH64 || file.Section(".interp") != nil {
		t.Errorf("the prober is not a static program for Linux on arm64 (%v)", err)
	}
	if _, err := compileProber(t.Context(), filepath.Join(dir, "tests"), "arm64"); err == nil || strings.Contains(err.Error(), "\n") {
		t.Errorf("a failed build returned %q, want one line", err)
	}
	if left, err := os.ReadDir(temp); err != nil || len(left) > 0 {
		t.Errorf("the builds left the files %v (%v)", left, err)
	}
}

func TestProberIsCompiledFromAVendoredModule(t *testing.T) {
	testprogram.Integration(t)
	dir := t.TempDir()
	checkout, tests := filepath.Join(dir, "checkout"), filepath.Join(dir, "tests")
	vendoring, err := os.ReadFile("../../../suites/vaulttest/vendor.go")
	if err != nil {
		t.Fatal(err)
	}
	for path, content := range map[string]string{
		"checkout/go.mod":                        "module " + modulePath + "\n\ngo 1.26.0\n",
		"checkout/" + proberPackage + "/main.go": "package main\n\nfunc main() {}\n",
		"checkout/vaulttest/doc.go":              "package vaulttest\n",
		"checkout/vaulttest/vendor.go":           string(vendoring),
		"tests/go.mod":                           "module example.org/tests\n\ngo 1.26.0\n\nrequire " + modulePath + " v0.0.0\n\nreplace " + modulePath + " => ../checkout\n",
		"tests/shop/shop_test.go":                "package shop\n\nimport _ \"" + modulePath + "/vaulttest\"\n",
	} {
		testutil.WriteFile(t, filepath.Join(dir, path), content)
	}
	t.Setenv("GOWORK", "off")
	t.Setenv("GOPROXY", "off")
	t.Chdir(filepath.Join(tests, "shop"))
	if out, err := exec.CommandContext(t.Context(), "go", "mod", "vendor").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if err := os.RemoveAll(checkout); err != nil {
		t.Fatal(err)
	}
	if root := vendoringAbove(filepath.Join(tests, "shop")); root != tests {
		t.Fatalf("the vendoring module is %q, want %s", root, tests)
	}
	if program, err := compileProber(t.Context(), tests, runtime.GOARCH); err != nil || len(program) == 0 {
		t.Errorf("the prober was not compiled: %v", err)
	}
}
