//go:build e2e

package shapes

import (
	"path"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/vaultproof/vaultproof/fixtures/harness"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/lint"
)

// TestChecksWithoutFaults runs two groups of checks on each shape. Those that lint evaluates must agree with lint, and
// hiddenStateChecks must report only what is true of the shape.
func TestChecksWithoutFaults(t *testing.T) {
	selected, err := selectRows(*names)
	harness.Must(t, err)
	config := harness.Config(t)
	var removals errgroup.Group
	defer func() { harness.Must(t, removals.Wait()) }()
	for _, r := range selected {
		if _, listed := lintFailures[r.name]; !listed || *deployOnly {
			continue
		}
		t.Run(r.name, func(t *testing.T) {
			// The checks need all permissions, and lint is not given the unseal keys either.
			r.admin, r.full, r.unseal, r.viaIngress = true, true, false, false
			run := r.prepare(t, config, r.deploy(t, config, &removals))
			// In one run, the probe pods of the isolation checks would starve Vault on a small machine.
			t.Run("hidden-state", func(t *testing.T) {
				harness.Must(t, r.verifyHiddenState(run.only(t, hiddenStateChecks)))
			})
			t.Run("lint", func(t *testing.T) { r.compareWithLint(t, run) })
		})
	}
}

// only runs some checks of the profile any, with a report directory that is named after the test.
func (c command) only(t *testing.T, ids []string) *report.Report {
	c.artifacts += "-" + path.Base(t.Name())
	c.args = slices.Concat(c.args, []string{"--run-checks", strings.Join(ids, ","), "--artifacts", c.artifacts})
	c.args[slices.Index(c.args, "--profile")+1] = "any"
	written, _ := c.execute(t)
	return written
}

func (r row) compareWithLint(t *testing.T, run command) {
	static := slices.DeleteFunc(r.lint(t).Checks, func(c lint.Check) bool { return c.Status == lint.NotChecked || c.Status == lint.NotApplicable })
	var ids []string
	for _, c := range static {
		ids = append(ids, c.ID)
	}
	live := run.only(t, ids)
	for _, c := range static {
		i := slices.IndexFunc(live.Checks, func(other report.Check) bool { return other.ID == c.ID })
		if i < 0 {
			t.Errorf("the run has no result for %s", c.ID)
			continue
		}
		switch got := live.Checks[i]; {
		case warnsOnACluster(c) && len(got.Warnings) > 0:
		case c.Status == lint.Partial && got.Status == report.Failed:
			t.Logf("%s fails in the part that requires a cluster (%s): %s", c.ID, c.Reason, got.Reason)
		case c.Status != lint.Partial && string(c.Status) != got.Outcome():
			t.Errorf("%s is %s in the manifests (%s), but %s on the cluster (%s)", c.ID, c.Status, c.Reason, got.Outcome(), got.Reason)
		}
	}
}
