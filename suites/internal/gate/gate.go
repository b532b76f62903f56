// Package gate implements `vaultproof gate`: it evaluates the manifests, the check, the rehearsal and the
// failover of a change, and combines them in one report with one verdict.
package gate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/errortext"
	"github.com/vaultproof/vaultproof/suites/internal/lint"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/rollout"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/runbook"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy"
)

// ErrNoCluster is returned by [Options.Find] if the user has not selected a cluster.
var ErrNoCluster = errors.New("no cluster is selected")

// Options configure [Run].
type Options struct {
	// Manifests is the result of lint with base manifests and without accepted findings. It is optional.
	Manifests *lint.Result
	// Find discovers the Vault. It is not called if the manifests decide the verdict.
	Find func(context.Context) (*target.Target, error)
	// Check configures the check. Its To defaults to the version in the manifests. Its Acceptances apply to all
	// steps, and its Accepted file to all but the manifests.
	Check upgrade.Options
	// Rehearsal configures the rehearsal, except for its version and registry, which are those of Check.
	Rehearsal vaultcopy.Options
	// Kubeconfig and Context select the cluster in the rollback script. An empty Context means the current one.
	Kubeconfig, Context string
	// CheckOnly omits the rehearsal.
	CheckOnly bool
	// Rollout, if set, replaces the check and the rehearsal. It deploys the old manifests on kind, and changes them to
	// the new ones under load. It requires Manifests.
	Rollout func(context.Context) (*rollout.Result, report.Target, error)
	// Kind, if set, runs the new manifests on the kind cluster. It requires Manifests.
	Kind *Kind
	// RehearsalTimeout, if set, is called when the rehearsal starts, and replaces Rehearsal.Timeout.
	RehearsalTimeout func() time.Duration
}

// Result is the result of [Run].
type Result struct {
	Report   *report.Report
	rollback runbook.Script
}

// Write saves the report and the rollback script in a new directory in artifacts.
func (r Result) Write(artifacts string) error {
	if err := report.WriteUpgrade(artifacts, r.Report, r.rollback.String()); err != nil {
		return err
	}
	return errors.Join(writeJUnitByStep(artifacts, r.Report), r.copyFailoverPage(artifacts))
}

// copyFailoverPage makes the report's directory complete, because a pipeline may publish no other.
func (r Result) copyFailoverPage(artifacts string) error {
	failover := r.Report.Upgrade.Failover
	if failover == nil {
		return nil
	}
	page, err := os.ReadFile(filepath.Join(artifacts, failover.RunID, report.HTMLFile))
	if err != nil {
		return fmt.Errorf("copying the page of the failover checks: %w", err)
	}
	return os.WriteFile(filepath.Join(artifacts, r.Report.RunID, report.FailoverFile), page, 0o600)
}

// steps are the operations that need a cluster.
type steps struct {
	preflight func(context.Context, *target.Target, vaultcopy.Options) error
	check     func(context.Context, *target.Target, upgrade.Options) (*upgrade.Result, error)
	rehearse  func(context.Context, *target.Target, vaultcopy.Options) (*vaultcopy.Result, error)
	runbook   func(ctx context.Context, t *target.Target, image, kubeconfig string) (runbook.Vault, error)
}

// gate is a run in progress.
type gate struct {
	Options
	steps
	report   *report.Report
	rollback runbook.Script
}

// Run evaluates a change without changing Vault. A step that fails is part of the result, so there is always a report.
func Run(ctx context.Context, opts Options) Result {
	return run(ctx, opts, steps{preflight, upgrade.Check, vaultcopy.Run, runbook.Of})
}

func run(ctx context.Context, opts Options, s steps) Result {
	g := &gate{Options: opts, steps: s, report: &report.Report{
		Started: time.Now(), Accepted: slices.Clone(opts.Check.Acceptances), Upgrade: &report.Upgrade{To: opts.Check.To},
	}}
	if g.Kind != nil && g.Kind.Kubernetes != "" {
		g.report.Upgrade.Kubernetes = g.Kind.Kubernetes
		g.addBlockedDrains()
	}
	needsCluster := true
	if g.Manifests != nil {
		needsCluster = g.addManifests()
	}
	switch {
	case !needsCluster:
	case g.Rollout != nil:
		g.rollOut(ctx)
	default:
		g.testCluster(ctx)
	}
	g.testOnKind(ctx)
	r := g.report
	if ctx.Err() != nil {
		r.Interrupted, r.Broken = context.Cause(ctx).Error(), ""
	}
	step := "gate"
	if g.Rollout != nil { // its evidence must not count as that of a gate or a check, which test the user's Vault
		step = rollout.RehearseStep
	}
	r.Ended = time.Now()
	upgrade.Conclude(r, step)
	return Result{r, g.rollback}
}

// blocked reports whether a finding so far makes the answer NO.
func (g *gate) blocked() bool { return g.verdict() == report.NotCertified }

// verdict evaluates the results so far.
func (g *gate) verdict() report.Verdict {
	r := g.report
	evaluated := &report.Report{
		Checks: slices.Clone(r.Checks), Faults: r.Faults, Promises: r.Promises, Accepted: r.Accepted, Ended: time.Now(),
	}
	report.Judge(evaluated, nil)
	return evaluated.Verdict
}

func (g *gate) notChecked(format string, args ...any) {
	g.report.Upgrade.NotChecked = append(g.report.Upgrade.NotChecked, fmt.Sprintf(format, args...))
}

// The checks that stand for a step without a result.
var (
	checkStep     = report.UpgradeCheck("upgrade-check", "the check produces a result", "", "")
	rehearsalStep = report.UpgradeCheck(rollout.RehearseID, "the rehearsal produces a result", "", "")
)

// noResult records why a step has no result. A failure of the cluster does not replace the answer NO.
func (g *gate) noResult(step report.Check, err error) {
	step.Status, step.Reason = report.Inconclusive, errortext.Why(err)
	if (errors.Is(err, upgrade.ErrCluster) || errors.Is(err, vaultcopy.ErrCluster)) && !g.blocked() {
		g.report.Broken = step.Reason
		return
	}
	g.report.Checks = append(g.report.Checks, step)
}

// testCluster runs the check and the rehearsal.
func (g *gate) testCluster(ctx context.Context) {
	vault, err := g.Find(ctx)
	switch {
	case errors.Is(err, ErrNoCluster):
		g.noResult(checkStep, err)
		return
	case err != nil:
		g.report.Broken = errortext.Why(err)
		return
	}
	g.report.Target = report.Target{Cluster: vault.ClusterName, Context: vault.Cluster.Context, Namespace: vault.Namespace}
	g.Rehearsal.To, g.Rehearsal.Registry = g.Check.To, g.Check.Registry

	// The check is short and may answer NO, so it runs even if the rehearsal cannot.
	var cannotRehearse error
	if !g.CheckOnly {
		slog.Info("verifying the permissions and the requirements of the rehearsal")
		cannotRehearse = g.preflight(ctx, vault, g.Rehearsal)
	}
	if cannotRehearse != nil {
		slog.Warn("the rehearsal cannot run", "reason", errortext.Why(cannotRehearse))
		g.noResult(rehearsalStep, fmt.Errorf("the rehearsal cannot run: %s", errortext.Why(cannotRehearse)))
	}

	slog.Info("checking the upgrade", "to", g.Check.To)
	checked, err := g.check(ctx, vault, g.Check)
	if err != nil {
		g.noResult(checkStep, err)
		g.notChecked(rehearsalScope + ", because the check has no result")
		return
	}
	g.addCheck(checked)

	switch {
	case g.CheckOnly:
		g.report.Conditions = []string{"The upgrade was not rehearsed"} // evidence records this too
		g.notChecked(rehearsalScope + ", because the rehearsal is turned off")
	case cannotRehearse != nil:
		g.notChecked(rehearsalScope + ", because the rehearsal cannot run")
	case checked.PreventsStart():
		g.notChecked(rehearsalScope + ", because the new version would not start")
	case checked.LacksPermissions():
		g.notChecked(rehearsalScope + ", because the check lacks permissions")
	default:
		g.runRehearsal(ctx, vault)
	}
}

// rehearsalScope is what only the rehearsal tests.
const rehearsalScope = "this Vault's data and behavior on the new version, and the rollback"

func (g *gate) addCheck(checked *upgrade.Result) {
	r, about := g.report, checked.Report().Target
	checked.AddTo(r)
	r.Target.KubernetesVersion, r.Target.VaultVersion, r.Target.Images = about.KubernetesVersion, about.VaultVersion, about.Images
	r.Upgrade.From, r.Upgrade.To, r.Upgrade.Image = checked.From, checked.To, checked.Image
}

func (g *gate) runRehearsal(ctx context.Context, vault *target.Target) {
	r, opts := g.report, g.Rehearsal
	opts.Accepted = r.Accepted
	if g.RehearsalTimeout != nil {
		opts.Timeout = g.RehearsalTimeout()
	}
	rehearsed, err := g.rehearse(ctx, vault, opts)
	if err != nil {
		g.noResult(rehearsalStep, err)
		return
	}
	rehearsed.AddTo(r)
	if copied := rehearsed.New; copied.ImageID != "" {
		r.Target.Images[copied.Image] = copied.ImageID
	}
	adviseOnKnownChanges(r, rehearsed.From, rehearsed.To)

	back, err := g.runbook(ctx, vault, rehearsed.Back.Image, "") // the script selects the kubeconfig
	if err != nil {
		g.noResult(rehearsalStep, fmt.Errorf("cannot generate the rollback script: %w", err))
		return
	}
	back.Context = g.Context
	g.rollback = runbook.Script{
		Cluster: r.Target.Cluster, Namespace: r.Target.Namespace, Version: rehearsed.From,
		Kubeconfig: g.Kubeconfig, Snapshot: []runbook.Step{back.Before()}, Restore: back.Back(),
	}
}

// adviseOnKnownChanges gives each probe that shows a known change the fix of that change.
func adviseOnKnownChanges(r *report.Report, from, to string) {
	c := r.Checks[slices.IndexFunc(r.Checks, func(c report.Check) bool { return c.ID == report.RehearseNewID })]
	for i, f := range c.Findings {
		c.Findings[i].Advice = cmp.Or(upgrade.AdviceFor(f.Confirms, from, to), f.Advice)
	}
	for i, w := range c.WarningDetails {
		c.WarningDetails[i].Advice = cmp.Or(upgrade.AdviceFor(w.Cause, from, to), w.Advice)
	}
}
