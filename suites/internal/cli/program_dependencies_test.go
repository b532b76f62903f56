package cli

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// unwanted are large packages that the program does not need. They are in modules that go.mod
// requires, so one import would add them unnoticed to the wait for a first verdict.
var unwanted = []string{
	"github.com/jackc/pgx/v5",
	"github.com/vishvananda/netlink",
	"helm.sh/helm/v4/pkg/kube",
	"k8s.io/client-go/kubernetes/fake",
	"sigs.k8s.io/controller-runtime/pkg/client/fake",
}

// maxSourceMB bounds the Go source of other modules and the standard library in the program. Compile
// time grows with it.
const maxSourceMB = 83

func TestProgramDependenciesStayBounded(t *testing.T) {
	list := exec.CommandContext(t.Context(), "go", "list", "-deps", "-json=ImportPath,Imports,Dir,GoFiles", "../../cmd/vaultproof")
	list.Env = append(os.Environ(), "CGO_ENABLED=0", "GOWORK=off", "GOFLAGS=-mod=readonly -buildvcs=false")
	list.Stderr = t.Output()
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	var size int64
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p struct {
			ImportPath, Dir  string
			Imports, GoFiles []string
		}
		if err := decoder.Decode(&p); err != nil {
			t.Fatal(err)
		}
		for _, path := range p.Imports {
			if slices.Contains(unwanted, path) {
				t.Errorf("%s imports %s, which the program must not depend on", p.ImportPath, path)
			}
		}
		if strings.HasPrefix(p.ImportPath, "github.com/vaultproof/vaultproof/") {
			continue
		}
		for _, file := range p.GoFiles {
			info, err := os.Stat(filepath.Join(p.Dir, file))
			if err != nil {
				t.Fatal(err)
			}
			size += info.Size()
		}
	}
	if mb := size / 1e6; mb == 0 || mb > maxSourceMB {
		t.Errorf("the program depends on %d MB of source, want 1 to %d: remove an import, or raise maxSourceMB if it is worth the compile time", mb, maxSourceMB)
	}
}
