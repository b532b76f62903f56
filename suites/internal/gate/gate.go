// Package gate implements `vaultproof gate`: it evaluates the manifests, the check, the rehearsal and the
// failover of a change, and combines them in one report with one verdict.
package gate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/errortext"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/maintenance"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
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

// Answer returns the verdict of the report.
func (r Result) Answer() upgrade.Answer { return upgrade.Answer(r.Report.Upgrade.Answer) }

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
	return run(ctx, opts, steps{preflight, upgrade.Check, vaultcopy.Run})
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
	from, to := cmp.Or(r.Upgrade.From, "unknown"), cmp.Or(r.Upgrade.To, "unknown")
	step := upgrade.Step{Name: "gate", From: from, To: to, Started: r.Started}
	if g.Rollout != nil { // its evidence must not count as that of a gate, or of a check, which test the user's Vault
		step.Name = "rehearse"
	}
	r.RunID, r.Profile, r.Ended = step.RunID(), step.Profile(), time.Now()
	report.Judge(r, nil)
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
	checkStep     = upgrade.Proof("upgrade-check", "the check produces a result", nil, "")
	rehearsalStep = upgrade.Proof("upgrade-rehearse", "the rehearsal produces a result", nil, "")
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
	r := g.report
	checks, accepted := checked.Section()
	for _, c := range r.Checks { // the manifests may have the same warnings
		if c.ID == maintenance.CheckID || c.ID == nextstart.ElectionCheckID && c.Status == report.Passed {
			checks = slices.DeleteFunc(checks, func(other report.Check) bool { return other.ID == c.ID })
		}
	}
	r.Checks = append(r.Checks, checks...)
	if note := checked.Maintenance().Note; note != "" {
		r.Remarks = append(r.Remarks, note)
	}
	for _, a := range accepted {
		if !slices.Contains(r.Accepted, a) {
			r.Accepted = append(r.Accepted, a)
		}
	}
	about := checked.Report().Target
	r.Target.KubernetesVersion, r.Target.VaultVersion, r.Target.Images = about.KubernetesVersion, about.VaultVersion, about.Images
	r.Upgrade.From, r.Upgrade.To, r.Upgrade.Image = checked.From, checked.To, checked.Image
	r.Upgrade.NotChecked = append(r.Upgrade.NotChecked, checked.Limits()...)
}

func (g *gate) runRehearsal(ctx context.Context, vault *target.Target) {
	opts := g.Rehearsal
	opts.Kubeconfig = ""            // the rollback script selects it
	opts.PermissionsVerified = true // by the preflight
	opts.Accepted = g.report.Accepted
	if g.RehearsalTimeout != nil {
		opts.Timeout = g.RehearsalTimeout()
	}
	rehearsed, err := g.rehearse(ctx, vault, opts)
	if err != nil {
		g.noResult(rehearsalStep, err)
		return
	}
	evaluated := rehearsed.Report(g.report.Target)
	maps.Copy(g.report.Target.Images, evaluated.Target.Images)
	rehearsed.AddTo(g.report)
	if steps := rehearsed.Runbook; len(steps) > 0 {
		g.rollback = runbook.Script{
			Cluster: g.report.Target.Cluster, Namespace: g.report.Target.Namespace, Version: rehearsed.From,
			Kubeconfig: g.Rehearsal.Kubeconfig, Snapshot: steps[:1], Restore: steps[1:],
		}
	}
}
