//go:build e2e

package e2e

import (
	"cmp"
	"context"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/pkg/history"
	"github.com/vaultproof/vaultproof/pkg/report"
)

var reports = flag.String("reports", "", "directory for the reports and logs of the mutants; default: a temporary directory")

// checksAtRest inject no fault. Every mutant must pass them.
var checksAtRest = []string{"ACT-01", "ACT-02", "ACT-03", "ISO-11", "OPS-08", "OPS-19", "OPS-21"}

// mutantBudgets are generous, so that a mutant fails because of its defect, not because the machine is slow.
const mutantBudgets = "{RES-01: 30s, RES-02: 20s, RES-05: 20s, RES-08: 90s}"

// mutationTest is the state that the mutants share.
type mutationTest struct {
	*scene
	image string
	// removals run in the background, because deleting a namespace is slow.
	removals errgroup.Group
}

// TestMutants requires that the right check rejects each mutant, and that the same checks certify the unbroken Vaults.
// It uses only the program and its report, so --vaultproof may be another release.
func TestMutants(t *testing.T) {
	s := &mutationTest{scene: newScene(t)}
	s.image = s.stackImage(t)
	// The rows run one at a time: concurrent runs overload two cores, and then inject no fault.
	for _, m := range append(slices.Clone(mutants), unbroken("unbroken-raft", false), unbroken("unbroken-file", true)) {
		t.Run(m.name, func(t *testing.T) { s.test(t, m) })
	}
	must(t, s.removals.Wait())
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
	dir := filepath.Join(cmp.Or(*reports, t.TempDir()), m.name)
	must(t, os.RemoveAll(dir))
	d := s.deploy(t, m)
	if m.prepare != nil {
		must(t, m.prepare(d, t.Context()))
	}
	if m.reconcile != nil {
		periodically(t, func(ctx context.Context) error { return m.reconcile(d, ctx) })
	}
	if r := d.certify(t, filepath.Join(dir, "at-rest"), checksAtRest); r.Verdict != report.Certified {
		t.Fatalf("the verdict at rest is %s, want %s: %q", r.Verdict, report.Certified, r.Reasons)
	}

	artifacts := filepath.Join(dir, "faults")
	if m.staysSealed {
		periodically(t, func(ctx context.Context) error { return d.unsealAfterChecks(ctx, artifacts) })
	}
	r := d.certify(t, artifacts, m.checks)
	want := report.NotCertified
	if m.failure == "" {
		want = report.Certified
	}
	if r.Verdict != want {
		t.Errorf("the verdict is %s, want %s: %q", r.Verdict, want, r.Reasons)
	}
	for _, id := range m.checks {
		switch c := resultOf(t, r, id); {
		case m.failure == "" && c.Status != report.Passed:
			t.Errorf("%s is %s, want %s", id, c.Status, report.Passed)
		case id == m.failure:
			d.wantFailure(t, c, m.cause)
		}
	}
}

// wantFailure requires that a check failed, and that its reason names the cause.
func (d *deployedMutant) wantFailure(t *testing.T, c report.Check, cause []string) {
	if c.Status != report.Failed {
		t.Errorf("%s is %s, want %s", c.ID, c.Status, report.Failed)
		return
	}
	for _, pattern := range cause {
		pattern = strings.ReplaceAll(pattern, "LEADER", d.leader.Name)
		if !regexp.MustCompile(pattern).MatchString(c.Reason) {
			t.Errorf("the reason of %s does not match %q", c.ID, pattern)
		}
	}
}

// certify runs the checks as a profile, so that they decide the verdict. The run gets a token, but no unseal key.
func (d *deployedMutant) certify(t *testing.T, artifacts string, checks []string) *report.Report {
	args := []string{
		"certify", "--kubeconfig", kubeconfig(), "--kind-cluster", *name, "--artifacts", artifacts,
		"--profile", "mutant", "--trials", "1", "--yes",
	}
	inputs := t.TempDir() // not in the reports directory, which pipelines publish
	for option, content := range map[string]string{
		"token-file": d.vault.Token,
		"profiles":   "mutant: [" + strings.Join(checks, ", ") + "]",
		"budgets":    mutantBudgets,
		// A declared unsealer needs no rehearsal before the faults.
		"target": "namespace: " + d.vault.Namespace() + "\nunsealer: container " + d.vault.KeysContainer(),
	} {
		path := filepath.Join(inputs, option)
		must(t, os.WriteFile(path, []byte(content+"\n"), 0o600))
		args = append(args, "--"+option, path)
	}
	output, exit := exec.CommandContext(t.Context(), *tool, args...).CombinedOutput()
	r, err := report.Load(filepath.Join(artifacts, "latest"))
	if err != nil {
		t.Fatalf("vaultproof wrote no report (%v): %v\n%s", exit, err, output)
	}
	must(t, os.WriteFile(filepath.Join(artifacts, "vaultproof.log"), output, 0o600))
	if (exit == nil) != (r.Verdict == report.Certified) {
		t.Errorf("the verdict is %s, but the exit status is %v", r.Verdict, exit)
	}
	return r
}

// unsealAfterChecks unseals Vault once the run has stopped its load and saved the history. The run would otherwise
// try for minutes to delete its mounts.
func (d *deployedMutant) unsealAfterChecks(ctx context.Context, artifacts string) error {
	saved, err := filepath.Glob(filepath.Join(artifacts, "*", history.File))
	if len(saved) == 0 {
		return err
	}
	return d.vault.UnsealAll(ctx, d.vault.Keys)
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

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
