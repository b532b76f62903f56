package promisecheck

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

func TestJudgeImportsNoKubernetesClient(t *testing.T) {
	list := exec.CommandContext(t.Context(), "go", "list", "-deps", ".")
	list.Env = append(os.Environ(), "GOWORK=off", "GOFLAGS=-mod=readonly -buildvcs=false")
	list.Stderr = t.Output()
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	imported := strings.Fields(string(out))
	if !slices.Contains(imported, "github.com/vaultproof/vaultproof/pkg/record/timeline") {
		t.Fatalf("go list omits package timeline: %v", imported)
	}
	i := slices.IndexFunc(imported, func(pkg string) bool { return strings.HasPrefix(pkg, "k8s.io/") })
	if i >= 0 {
		t.Errorf("package promisecheck depends on %s, but must evaluate a record without a cluster", imported[i])
	}
}
