//go:build e2e

package oracle

import (
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/kindenv"
)

const pollInterval = 500 * time.Millisecond

// lab is what the rows share.
type lab struct {
	config *rest.Config
	client kubernetes.Interface
	loaded map[string]bool // versions
	// removals overlap the next rows, because deleting a namespace is slow.
	removals errgroup.Group
}

func TestOracle(t *testing.T) {
	config, client := harness.Config(t), harness.Client(t)
	l := &lab{config: config, client: client, loaded: map[string]bool{}}
	t.Cleanup(func() { harness.Must(t, l.removals.Wait()) })
	// The longest rows are first.
	for _, r := range shapeRows {
		l.run(t, "shape/"+r.name, r.route, r.test)
	}
	for _, r := range soundRows {
		l.run(t, "sound/"+r.name, r.route, r.test)
	}
	for _, r := range defectRows {
		l.run(t, "defect/"+r.name, r.route, r.test)
	}
}

// run starts a row. The part before t.Parallel runs for all selected rows, one at a time, before any continues.
func (l *lab) run(t *testing.T, name string, r route, test func(*testing.T, *lab)) {
	t.Run(name, func(t *testing.T) {
		l.load(t, r.from)
		l.load(t, r.to)
		t.Parallel()
		test(t, l)
	})
}

// load loads both variants of a version into the nodes.
func (l *lab) load(t *testing.T, version string) {
	if l.loaded[version] {
		return
	}
	set, err := kindenv.Environment(t).Builder().VaultVariants(t.Context(), version)
	harness.Must(t, err)
	harness.Must(t, kindenv.Nodes(t).LoadOnceBeside(t.Context(), "vault-variants-"+version, set.LoadArchive, set.LoadKey))
	l.loaded[version] = true
}
