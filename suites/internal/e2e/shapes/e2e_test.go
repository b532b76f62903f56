//go:build e2e

package shapes

import (
	"context"
	"flag"
	"fmt"
	"os"
	"sync"
	"testing"
	"text/tabwriter"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/deploy/chaosmesh"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/kindenv"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
)

var (
	names      = flag.String("shapes", "", "comma-separated names of the rows to run; default: all")
	full       = flag.Bool("full", false, "make Chaos Mesh and node power available to all rows")
	keep       = flag.Bool("keep", false, "leave each shape running, and print its vaultproof command")
	deployOnly = flag.Bool("deploy-only", false, "deploy each shape, but do not run vaultproof")
	entire     = flag.Bool("entire", false, "run the entire profile on all rows, instead of the checks of each")
	more       = flag.String("more", "", "additional flags for vaultproof certify, separated by spaces")
)

// result is one line of the final table.
type result struct {
	verdict, outages string
	duration         time.Duration
}

func TestShapes(t *testing.T) {
	selected, err := selectRows(*names)
	harness.Must(t, err)
	config := harness.Config(t)

	// Deleting a namespace is slow, so the removal of a shape overlaps the deployment of the next.
	var removals errgroup.Group
	defer func() { harness.Must(t, removals.Wait()) }()

	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(table, "SHAPE\tVERSION\tTEST\tVERDICT\tDURATION\tOUTAGES")
	for _, r := range selected {
		r.full = r.full || *full
		if *entire && r.shape.ActiveProbeFailures == 0 && len(r.startSeconds) == 0 { // their results need their checks
			r.checks = ""
		}
		got, status := result{verdict: "-"}, "not run" // unless -test.run selects the row
		passed := t.Run(r.name, func(t *testing.T) {
			status = "passed"
			r.test(t, config, &removals, &got)
		})
		if !passed {
			status = "FAILED"
		}
		_, _ = fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%s\n", r.name, r.version, status, got.verdict, got.duration.Round(time.Second), got.outages)
	}
	harness.Must(t, table.Flush())
}

func (r row) test(t *testing.T, config *rest.Config, removals *errgroup.Group, got *result) {
	vault := r.deploy(t, config, removals)
	if r.full {
		installChaosMesh(t, config)
	}
	run := r.prepare(t, config, vault)
	if *deployOnly {
		return
	}
	_ = removals.Wait() // they would disturb the measurements; TestShapes reports their errors
	if r.lintFailures != "" {
		r.verifyWithoutFaults(t, run)
	}
	if r.manual() {
		run.verifyWithoutKeys(t, vault)
	}

	began := time.Now()
	if len(r.startSeconds) > 0 {
		r.verifyScheduledUnsealer(t, run)
		got.duration = time.Since(began)
		return
	}
	written, exitCode := run.execute(t, "faults", run.faults)
	*got = result{verdict: string(written.Verdict), outages: outages(written), duration: time.Since(began)}
	if err := r.verify(written, exitCode); err != nil {
		t.Error(err)
	}
	if r.manual() {
		run.killAndRecover(t, vault)
	}
}

// deploy deploys the shape for the duration of the test.
func (r row) deploy(t *testing.T, config *rest.Config, removals *errgroup.Group) *shape.Vault {
	r.shape.Name, r.shape.Image = r.name, r.loadImages(t)
	vault, err := shape.New(config, r.shape)
	harness.Must(t, err)
	var controller sync.WaitGroup
	t.Cleanup(func() {
		controller.Wait()
		if !*keep {
			removals.Go(func() error { return vault.Remove(context.Background()) })
		}
	})
	began := time.Now()
	harness.Must(t, vault.Deploy(t.Context()))
	t.Logf("the deployment took %s", time.Since(began).Round(time.Second))
	controller.Go(func() { vault.Reconcile(t.Context()) })
	return vault
}

// loadImages loads the images of the row into the nodes, and returns the name of Vault's.
func (r row) loadImages(t *testing.T) string {
	env, kind := kindenv.Environment(t), kindenv.Nodes(t)
	if r.shape.Unsealer == shape.AWSKMS {
		archive, err := shape.BuildKMS(t.Context(), t.TempDir())
		harness.Must(t, err)
		harness.Must(t, kind.LoadImageArchive(t.Context(), archive))
	}
	if r.shape.Storage == shape.PostgreSQL {
		harness.Must(t, env.LoadPostgreSQL(t.Context()))
	}
	image, err := shape.LoadVault(t.Context(), env, kind, r.version)
	harness.Must(t, err)
	return image
}

func installChaosMesh(t *testing.T, config *rest.Config) {
	installed, err := chaosmesh.Detect(t.Context(), config)
	harness.Must(t, err)
	if installed == nil {
		harness.Must(t, chaosmesh.Install(t.Context(), config, chaosmesh.Options{}))
	}
}
