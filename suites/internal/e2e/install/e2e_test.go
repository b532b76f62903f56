//go:build e2e

package e2e

import (
	"bytes"
	"context"
	"flag"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"text/template"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/fixtures/e2e/install"
	"github.com/vaultproof/vaultproof/fixtures/environment"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/expect"
)

const root = "../../../.."

// TestREADME runs the README's commands with two substitutions: the Git URL, and the installation directory.
func TestREADME(t *testing.T) {
	from, dir, prefix := fromGit(t), t.TempDir(), t.TempDir()
	repository, err := filepath.Abs(root)
	harness.Must(t, err)
	settings := append([]string{"REPOSITORY=file://" + repository}, from.Settings...)
	installation := strings.ReplaceAll(readmeBlock(t, "sh", "git clone"), "$HOME/.local", prefix)
	run(t, dir, settings, "bash", "-euxc", installation+`test "$(command -v vaultproof)" = "$0"`, filepath.Join(prefix, "bin", "vaultproof"))

	t.Run("library", func(t *testing.T) {
		module := filepath.Join(dir, "vault-tests")
		harness.Must(t, os.Mkdir(module, 0o755))
		harness.Must(t, os.WriteFile(filepath.Join(module, "vault_test.go"), []byte(readmeBlock(t, "go", install.Module)), 0o644))
		output := run(t, module, settings, "bash", "-euxc", readmeBlock(t, "sh", "go mod edit"))
		if !strings.Contains(output, "CERTIFIED") {
			t.Error("the test that imports the library did not certify the stack")
		}
	})

	t.Run("certify", func(t *testing.T) {
		harness.Must(t, os.RemoveAll(filepath.Join(dir, "vaultproof"))) // the program must not need the checkout
		empty := t.TempDir()
		writeManifests(t, filepath.Join(empty, "new.yaml"))
		args := flag.Args()
		if len(args) == 0 {
			const command = "vaultproof failover --manifests"
			args = strings.Fields(regexp.MustCompile(command + `[^#\n]*`).FindString(readmeBlock(t, "sh", command)))[1:]
			args = append(args, "--trials", "1")
		}
		// The example is not hardened and may miss a budget, so exit code 1 is also a verdict.
		run(t, empty, settings, "bash", append([]string{"-c", `"$0" "$@" || test $? = 1`, filepath.Join(prefix, "bin", "vaultproof")}, args...)...)
		r, err := report.Load(filepath.Join(empty, "artifacts", "latest"))
		harness.Must(t, err)
		if report.ExitCode(r.Verdict) > 1 || !slices.ContainsFunc(r.Checks, func(c report.Check) bool { return c.Status == report.Passed }) {
			t.Errorf("the verdict is %s, with these checks: %+v", r.Verdict, r.Checks)
		}
	})
}

// readmeBlock returns the first code block of the README that is in a language and contains text.
func readmeBlock(t *testing.T, language, text string) string {
	t.Helper()
	readme, err := os.ReadFile(filepath.Join(root, "README.md"))
	harness.Must(t, err)
	for _, block := range regexp.MustCompile("(?ms)^```"+language+"\n(.*?)^```").FindAllStringSubmatch(string(readme), -1) {
		if strings.Contains(block[1], text) {
			return block[1]
		}
	}
	t.Fatalf("README.md has no %s block that contains %q", language, text)
	return ""
}

// writeManifests takes the place of the README's `helm template`.
func writeManifests(t *testing.T, path string) {
	t.Helper()
	manifests, err := template.ParseFiles("../manifests/testdata/vault.yaml")
	harness.Must(t, err)
	var text bytes.Buffer
	harness.Must(t, manifests.Execute(&text, map[string]string{"Namespace": "installed", "Image": images.PortableVaultRef}))
	harness.Must(t, os.WriteFile(path, text.Bytes(), 0o644))
}

func fromGit(t *testing.T) install.Source {
	t.Helper()
	from, err := install.FromGit(t.Context(), root)
	harness.Must(t, err)
	t.Cleanup(func() { harness.Must(t, install.Forget(context.WithoutCancel(t.Context()), from)) })
	return from
}

// TestLibraryOnKind creates a module whose replace directive has a Git URL. The module adds a check, gates on the
// report of the hardened Vault, and injects faults in its own tests.
func TestLibraryOnKind(t *testing.T) {
	from := fromGit(t)
	run(t, root, nil, "make", "up", "CLUSTER="+harness.Cluster())
	kind, err := environment.New(environment.Options{Cluster: harness.Cluster()})
	harness.Must(t, err)
	kubeconfig, err := kind.Kubeconfig()
	harness.Must(t, err)
	dir := t.TempDir()
	harness.Must(t, install.Stranger(t.Context(), dir, root, from))
	run(t, dir, slices.Concat(from.Settings, []string{"CGO_ENABLED=0"}), "./gate.sh", kubeconfig)
	r, err := report.Load(filepath.Join(dir, "artifacts", "latest"))
	harness.Must(t, err)
	harness.Must(t, expect.Verify(r, expect.Passes("OWN-01")))
	if r.Verdict != report.Certified {
		t.Errorf("gate.sh succeeded, but the report has the verdict %s and these checks: %+v", r.Verdict, r.Checks)
	}
	run(t, dir, slices.Concat(from.Settings, []string{"CGO_ENABLED=0", "VAULT_TEST_KUBECONFIG=" + kubeconfig}), "go", "test", "-vet=off", "-p", "1", "-count=1", "-v", "./failover")
	if left, err := filepath.Glob(filepath.Join(dir, "*", "artifacts", "test-*", fault.JournalFile)); err != nil || len(left) > 0 {
		t.Errorf("fault journals were left behind: %v (error: %v)", left, err)
	}
}

// run runs a command, and prints and returns its standard output.
func run(t *testing.T, dir string, settings []string, name string, args ...string) string {
	t.Helper()
	var output strings.Builder
	c := exec.CommandContext(t.Context(), name, args...)
	// A make that the test starts must not inherit the variables of the make that runs the test.
	c.Env = slices.Concat(os.Environ(), []string{"MAKEFLAGS=", "MAKELEVEL="}, settings)
	c.Dir, c.Stdout, c.Stderr = dir, io.MultiWriter(os.Stdout, &output), os.Stderr
	if err := c.Run(); err != nil {
		t.Fatalf("%s %s: %v", name, strings.Join(args, " "), err)
	}
	return output.String()
}
