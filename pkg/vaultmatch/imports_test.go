package vaultmatch

import (
	"bytes"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"
)

// heavy lists the package prefixes that a matcher must not pull in: cluster and chart tooling, Prometheus, Ginkgo and
// the run's flags.
var heavy = []string{
	"sigs.k8s.io/kind", "helm.sh/helm", "github.com/prometheus/", "github.com/onsi/ginkgo",
	"github.com/vaultproof/vaultproof/pkg/conformance", "github.com/vaultproof/vaultproof/fixtures", "github.com/vaultproof/vaultproof/suites",
}

func TestMatchersImportLittle(t *testing.T) {
	const control = "../conformance" // imports most of them
	list := exec.CommandContext(t.Context(), "go", "list", "-f", `{{.ImportPath}} {{join .Deps " "}}`, ".", control)
	list.Env = append(os.Environ(), "GOWORK=off", "GOFLAGS=-mod=readonly -buildvcs=false")
	var stderr bytes.Buffer
	list.Stderr = &stderr
	out, err := list.Output()
	if err != nil {
		t.Fatalf("listing what the matchers import: %v\n%s", err, stderr.String())
	}
	for line := range strings.Lines(string(out)) {
		imported := strings.Fields(line)
		found := slices.DeleteFunc(imported[1:], func(pkg string) bool {
			return !slices.ContainsFunc(heavy, func(beginning string) bool { return strings.HasPrefix(pkg, beginning) })
		})
		if path.Base(imported[0]) == path.Base(control) {
			if len(found) == 0 {
				t.Errorf("%s imports Ginkgo and Prometheus, and they are not found", imported[0])
			}
			continue
		}
		if len(found) > 0 {
			t.Errorf("%s imports %v, want no heavy dependencies", imported[0], found)
		}
	}
}
