//go:build e2e

package oracle

import (
	"fmt"
	"os"
	"testing"
	"text/tabwriter"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/fixtures/harness"
	"github.com/vaultproof/vaultproof/fixtures/harness/kindenv"
)

const pollInterval = 500 * time.Millisecond

// lab is what the rows share.
type lab struct {
	config *rest.Config
	client kubernetes.Interface
	loaded map[string]bool // versions
	// removals overlap the next rows, because deleting a namespace is slow.
	removals errgroup.Group
	lines    []*line
}

// line is a row of the final table.
type line struct {
	name, upgrade, check, rehearse, reality string
	passed                                  bool
	duration                                time.Duration
}

func TestOracle(t *testing.T) {
	config, client := harness.Config(t), harness.Client(t)
	l := &lab{config: config, client: client, loaded: map[string]bool{}}
	t.Cleanup(func() {
		l.print(t)
		harness.Must(t, l.removals.Wait())
	})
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
func (l *lab) run(t *testing.T, name string, r route, test func(*testing.T, *lab, *line)) {
	t.Run(name, func(t *testing.T) {
		got := &line{name: name, upgrade: fmt.Sprintf("%s to %s %s", r.from, r.to, r.variant), check: "-", rehearse: "-", reality: "-"}
		l.lines = append(l.lines, got)
		l.load(t, r.from)
		l.load(t, r.to)
		t.Parallel()
		began := time.Now()
		defer func() { got.passed, got.duration = !t.Failed(), time.Since(began) }()
		test(t, l, got)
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

func (l *lab) print(t *testing.T) {
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(table, "ROW\tUPGRADE\tCHECK\tREHEARSE\tTEST\tDURATION\tREAL UPGRADE")
	for _, r := range l.lines {
		status := "FAILED"
		if r.passed {
			status = "passed"
		}
		_, _ = fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", r.name, r.upgrade, r.check, r.rehearse, status, r.duration.Round(time.Second), r.reality)
	}
	harness.Must(t, table.Flush())
}
