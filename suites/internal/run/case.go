package run

import (
	"cmp"
	"context"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/promisecheck"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// newCase returns the Case for a check. later registers a function to run when the check ends.
func (ck *checker) newCase(check conformance.Check, later func(func(context.Context) error)) *conformance.Case {
	pl, vault, opts := ck.plan, ck.vault, ck.plan.opts
	h := fnv.New64a()
	_, _ = h.Write([]byte(check.ID))
	budget, noise := pl.budgets.current[check.ID], conformance.MedianNoise
	if pl.budgets.own[check.ID].Median > 0 {
		noise = 0
	}
	r := &conformance.Case{
		Check: check, Target: vault.target, Traits: pl.traits, Faults: vault.Faults, Guard: vault.Guard,
		ID: vault.runID, Dir: ck.recorder.dir, Log: ck.recorder.log,
		Rand:   rand.New(rand.NewPCG(uint64(pl.seed), h.Sum64())),
		Trials: cmp.Or(opts.Trials, check.Trials, 1), Walk: opts.Walk,
		GameDay: opts.GameDay, Alerts: vault.Alerts,
		Budget: budget.P95, MedianBudget: budget.Median, Unsure: budget.Unsure, Noise: noise, RoutingDelay: pl.budgets.routing,
		CustodySwitch: vault.clients.CustodySwitch, Power: vault.clients.Power, Tenants: opts.Tenants, Sandbox: opts.Sandbox,
		ProberImage: probe.ChooseImage(vault.proberImage(opts), nil), Registry: opts.Registry,
	}
	evaluation(r).Bind(conformance.Host{
		Runner: caseRunner{ck}, Fixtures: ck.shared, Defer: later,
		Selected: pl.selection(), Budgets: pl.budgets.current, Size: vault.about.Size, Forbidden: pl.forbidden(),
		Audit:         vault.target != nil && vault.target.ReadsOnly(),
		NeedsUnsealer: needsUnsealer(lookup(check.ID)), UnsealsItself: pl.unsealsItself(),
		MayLogIn: pl.mayLogIn(), MayReplaceVolume: opts.ReplaceVolume, SingleTrial: pl.singleTrial,
		OnKind: pl.onKind, InSandbox: len(opts.Substitutions) > 0,
	})
	return r
}

func evaluation(r *conformance.Case) conformance.Evaluation { return conformance.Evaluation{Case: r} }

// caseRunner implements conformance.Runner.
type caseRunner struct{ ck *checker }

func (c caseRunner) Redact(message string) string { return c.ck.results.secrets.redact(message) }

func (c caseRunner) Runs(id string) bool {
	return slices.Contains(c.ck.plan.applicableIDs(conformance.Checks()), id)
}

func (c caseRunner) BeginStep(id, step string) {
	c.ck.progress.beginStep(id, c.ck.results.secrets.printable(step))
	c.ck.steps[id].add(step)
}

func (c caseRunner) Discard(why string) { c.ck.progress.discarded(c.ck.results.secrets.printable(why)) }

func (c caseRunner) Remark(sentence string) {
	rs := c.ck.results
	rs.change(func() { rs.remarks = append(rs.remarks, sentence) })
}

func (c caseRunner) InfraFailure(what string) { c.ck.results.recordInfraFailure(what) }

func (c caseRunner) AddFault(f report.Fault) { c.ck.addFault(f) }

func (c caseRunner) AmendFaults(edit func(*report.Fault)) { c.ck.results.amendFaults(edit) }

func (c caseRunner) KeepLogLine(pod, container string, at time.Time, line []byte) {
	if at.After(c.ck.recorder.started) {
		c.ck.recorder.collector.AddLine(pod, container, at, line)
	}
}

func (c caseRunner) KeepExits(pod *corev1.Pod, isVault bool) {
	c.ck.recorder.collector.AddPod(pod, isVault)
}

func (c caseRunner) KeepHistory(j promisecheck.Judgement) { c.ck.recorder.history.Store(&j) }

// readSize adds Vault's size to the report. It never fails the run.
func (ck *checker) readSize(ctx context.Context) {
	ck.vault.about.Size = &report.Size{}
	ctx, cancel := context.WithTimeout(ctx, sizeTimeout)
	defer cancel()
	states, _ := ck.vault.target.State(ctx) // after an error, no pod is active
	if _, err := target.OnlyActive(states); err != nil || registry.ReadSize == nil {
		return
	}
	*ck.vault.about.Size = registry.ReadSize(ctx, ck.newCase(conformance.Check{}, nil))
	if ck.vault.about.Size.Synthetic != "" {
		ck.results.condition(ck.vault.about.Size.Synthetic)
	}
}

// sizeTimeout limits how long counting delays the checks. What is not counted by then is unknown.
const sizeTimeout = 30 * time.Second
