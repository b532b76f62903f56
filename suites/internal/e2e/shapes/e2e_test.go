//go:build e2e

package shapes

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"os"
	"sync"
	"testing"
	"text/tabwriter"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/fixtures/chaosmesh"
	"github.com/vaultproof/vaultproof/fixtures/harness"
	"github.com/vaultproof/vaultproof/fixtures/harness/kindenv"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
)

var (
	names          = flag.String("shapes", "", "comma-separated names of the rows to run; default: all")
	full           = flag.Bool("full", false, "make Chaos Mesh and node power available to all rows")
	keep           = flag.Bool("keep", false, "leave each shape running, and print its vaultproof command")
	deployOnly     = flag.Bool("deploy-only", false, "deploy each shape, but do not run vaultproof")
	verifyUnsealer = flag.Bool("verify-unsealer", false, "delete one pod after the deployment, to test the shape's own unsealer")
	more           = flag.String("more", "", "additional flags for vaultproof certify, separated by spaces")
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
		got, status := result{verdict: "-"}, "passed"
		if !t.Run(r.name, func(t *testing.T) { r.test(t, config, &removals, &got) }) {
			status = "FAILED"
		}
		_, _ = fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%s\n", r.name, r.version, status, got.verdict, got.duration.Round(time.Second), got.outages)
	}
	harness.Must(t, table.Flush())
}

func (r row) test(t *testing.T, config *rest.Config, removals *errgroup.Group, got *result) {
	vault := r.deploy(t, config, removals)
	if *verifyUnsealer {
		timed(t, "verifying the unsealer", vault.VerifyUnsealer)
	}
	if r.full {
		installChaosMesh(t, config)
	}
	run := r.prepare(t, config, vault)
	if *deployOnly {
		return
	}
	_ = removals.Wait() // they would disturb the measurements; TestShapes reports their errors
	before, err := vault.Restarts(t.Context())
	harness.Must(t, err)

	began := time.Now()
	written, exitCode := run.execute(t)
	*got = result{verdict: string(written.Verdict), outages: outages(written), duration: time.Since(began)}
	if err := r.verify(written, exitCode); err != nil {
		t.Error(err)
	}
	if r.unseal {
		run.killAndRecover(t, vault)
	}
	if r.noRestart {
		after, err := vault.Restarts(t.Context())
		harness.Must(t, err)
		if !maps.Equal(before, after) {
			t.Errorf("the run restarted a pod: restarts by UID were %v and are %v", before, after)
		}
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
	timed(t, "deployment", vault.Deploy)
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

func timed(t *testing.T, step string, do func(context.Context) error) {
	t.Helper()
	began := time.Now()
	harness.Must(t, do(t.Context()))
	t.Logf("%s took %s", step, time.Since(began).Round(time.Second))
}
