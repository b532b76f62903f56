//go:build e2e

package e2e

import (
	"cmp"
	"context"
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/expect"
)

var entireProfile = flag.Bool("entire-profile", false, "run every check of the profile failover on each mutant, instead of those that expose its defect")

// checksAtRest inject no fault. Every mutant must pass them, unless failsAtRest is set.
var checksAtRest = []string{"ACT-01", "ACT-02", "ACT-03", "ISO-11", "OPS-08", "OPS-19", "OPS-21"}

// mutationTest is the state that the mutants share.
type mutationTest struct {
	*scene
	image string
	// removals run in the background, because deleting a namespace is slow.
	removals errgroup.Group
}

// TestMutants requires that the profile failover reports each mutant on the right promise and on no other, that rejudge
// agrees, and that the unbroken Vaults keep every promise.
func TestMutants(t *testing.T) {
	s := &mutationTest{scene: newScene(t)}
	s.image = s.stackImage(t)
	// The rows run one at a time: concurrent runs overload two cores, and then inject no fault.
	for _, m := range append(slices.Clone(mutants), unbroken("unbroken-raft", false), unbroken("unbroken-file", true)) {
		t.Run(m.name, func(t *testing.T) { s.test(t, m) })
	}
	harness.Must(t, s.removals.Wait())
}

// unbroken returns a Vault without a defect, with the checks of all mutants that are derived from it.
func unbroken(name string, onePod bool) mutant {
	var checks []string
	for _, m := range mutants {
		if m.onePod == onePod {
			checks = append(checks, m.checks...)
		}
	}
	slices.Sort(checks)
	return mutant{name: name, onePod: onePod, checks: slices.Compact(checks)}
}

func (s *mutationTest) test(t *testing.T, m mutant) {
	dir := harness.Reports(t, m.name)
	harness.Must(t, os.RemoveAll(dir))
	d := s.deploy(t, m)
	if m.prepare != nil {
		harness.Must(t, m.prepare(d, t.Context()))
	}
	if m.reconcile != nil {
		periodically(t, func(ctx context.Context) error { return m.reconcile(d, ctx) })
	}
	if r := d.certify(t, m, filepath.Join(dir, "at-rest"), checksAtRest); (r.Verdict == report.NotCertified) != m.failsAtRest {
		t.Fatalf("the verdict at rest is %s: %q", r.Verdict, r.Reasons)
	}

	artifacts, checks := filepath.Join(dir, "faults"), m.checks
	if *entireProfile {
		checks = nil
	}
	r := d.certify(t, m, artifacts, checks)
	if m.violates == "" && report.ExitCode(r.Verdict) != 0 {
		t.Errorf("the verdict is %s, want a pass: %q", r.Verdict, r.Reasons)
	}
	if m.violates != "" && r.Verdict != report.NotCertified {
		t.Errorf("the verdict is %s, want %s: %q", r.Verdict, report.NotCertified, r.Reasons)
	}
	if len(r.Promises) != 4 {
		t.Fatalf("the report has %d promises, want 4", len(r.Promises))
	}
	d.verifyFiles(t, m, artifacts)
	rejudged := harness.Command(t, "rejudge", filepath.Join(artifacts, "latest")).Run().Stdout()
	for _, p := range r.Promises {
		t.Logf("%s %s", p.Name, p)
		switch {
		case p.Name == m.violates:
			m.wantViolation(t, r, p)
			if !regexp.MustCompile(`(?m)^` + string(p.Name) + ` +violated`).MatchString(rejudged) {
				t.Errorf("rejudge does not report the violation of %s:\n%s", p.Name, rejudged)
			}
		case p.Status == report.Violated:
			t.Errorf("%s is violated too", p.Name)
		case m.violates == "" && p.Status != report.Held && !(m.onePod && p.Name == report.Routing):
			t.Errorf("%s is %s, want %s", p.Name, p.Status, report.Held)
		}
	}
}

// wantViolation requires that a promise is violated because of the mutant's defect.
func (m mutant) wantViolation(t *testing.T, r *report.Report, p report.Promise) {
	if p.Status != report.Violated {
		t.Errorf("%s is %s, want %s", p.Name, p.Status, report.Violated)
		return
	}
	if m.guarantee != "" {
		if counts := expect.Check(t, r, "RES-10").Measurements; counts[m.guarantee] == 0 {
			t.Errorf("RES-10 measured %v, want %s above 0", counts, m.guarantee)
		}
		return
	}
	if !slices.ContainsFunc(p.Violations, func(v report.Violation) bool {
		return v.Cause == m.cause && (m.object == "" || v.Object == m.object)
	}) {
		t.Errorf("no violation of %s has the cause %s and the object %q: %+v", p.Name, m.cause, m.object, p.Violations)
	}
}

// certify runs the profile failover with its built-in budgets, or only the given checks. The run gets a token, but no
// unseal key.
func (d *deployedMutant) certify(t *testing.T, m mutant, artifacts string, checks []string) *report.Report {
	args := []string{"--kind-cluster", harness.Cluster(), "--profile", "failover", "--trials", "1"}
	if m.onePod {
		args = append(args, "--restart-only-pod")
	}
	if len(checks) > 0 {
		args = append(args, "--run-checks", strings.Join(checks, ","))
	}
	// A declared unsealer needs no rehearsal before the faults.
	unsealer := "container " + d.vault.KeysContainer()
	if m.unsealerKind != "" {
		unsealer = m.unsealerKind + " " + d.vault.HelperNamespace() + "/unsealer"
	}
	inputs := t.TempDir() // not in the reports directory, which pipelines publish
	for option, content := range map[string]string{
		"token-file": d.vault.Token,
		"accepted":   cmp.Or(m.accepted, "[]"),
		"target":     "namespace: " + d.vault.Namespace() + "\nunsealer: " + unsealer + "\n" + m.target,
	} {
		path := filepath.Join(inputs, option)
		harness.Must(t, os.WriteFile(path, []byte(content+"\n"), 0o600))
		args = append(args, "--"+option, path)
	}
	run := harness.Certify(t, artifacts, args...).Run()
	r := run.Report(artifacts)
	if run.ExitCode() != report.ExitCode(r.Verdict) {
		t.Errorf("the verdict is %s, but the exit code is %d", r.Verdict, run.ExitCode())
	}
	return r
}

// periodically calls do in the background until the test ends.
func periodically(t *testing.T, do func(context.Context) error) {
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		wait.UntilWithContext(t.Context(), func(ctx context.Context) {
			if err := do(ctx); err != nil && ctx.Err() == nil {
				t.Logf("retrying: %v", err)
			}
		}, 500*time.Millisecond)
	})
}
