package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// gates evaluates the restart preconditions before each disruption.
type gates struct {
	core
	checker *checker

	// outsideRun means that a test or a command disrupts Vault. Only library and the findings of lint then apply.
	outsideRun bool
	library    []registered

	latest    sync.Map // of report.Check, by ID
	disrupted atomic.Bool
}

// newGates returns the gates of a run: the registered checks that declare one, and the findings of lint.
func newGates(ck *checker) *gates {
	return &gates{core: ck.core, checker: ck}
}

// gatesOutsideRun returns the given gates, and the findings of lint.
func gatesOutsideRun(ck *checker, library []registered) *gates {
	return &gates{core: ck.core, checker: ck, outsideRun: true, library: library}
}

// giveFaults is the preparation of a check that only reads.
func (g *gates) giveFaults(_ context.Context, c registered, r *conformance.Case) error {
	r.Faults = g.faultsFor(c)
	return nil
}

// checksOfGate returns the sorted IDs of the checks that declare the gate.
func checksOfGate(g conformance.Gate) []string {
	return idsOf(slices.DeleteFunc(conformance.Checks(), func(c conformance.Check) bool { return c.Gate != g }))
}

// harmlessTo reports whether the gate's finding cannot turn a disruption into an outage.
func harmlessTo(g conformance.Gate, next registered) bool {
	return g == conformance.GateUnlessAccepted || g == conformance.GateVolumeReplacement && !next.Check.ReplacesVolume ||
		g == conformance.GateFaults && !next.InjectsFault()
}

// faultsFor returns the Env of a check, whose gates depend on what the check disrupts.
func (g *gates) faultsFor(next registered) *fault.Env {
	if g.vault.Faults == nil {
		return nil
	}
	env := *g.vault.Faults
	env.Gates = func(ctx context.Context, scope fault.GateScope) error { return g.decide(ctx, next, scope) }
	return &env
}

// restartBlocked returns why a check that restarts a pod or injects a fault must not start. Each of its disruptions is
// decided again, except those of a custom check that uses its own client.
func (g *gates) restartBlocked(next registered) error {
	if next.Kind != conformance.Chaos && next.Disruption(g.plan.traits) == "" {
		return nil
	}
	ctx := g.checker.runContext()
	if g.vault.Faults == nil || g.vault.target == nil { // the run has no cluster
		return g.decide(ctx, next, fault.GateScope{ObjectsOnly: true})
	}
	pods, err := g.vault.target.Pods(ctx)
	if err == nil {
		_, err = g.faultsFor(next).Decide(ctx, fault.Disruption{Others: pods, InTurn: next.Custom})
	}
	if err == nil || errors.As(err, new(report.BlockedError)) {
		return err
	}
	return outcome.Skipped{Reason: g.notDisrupted() + ", because " + err.Error()}
}

// refusalNote tells the user in advance that the objects in the cluster block the plan's disruptions. It returns "" if
// they do not.
func (in *inspector) refusalNote(ctx context.Context, p Plan) string {
	if len(p.Disruptions) == 0 {
		return ""
	}
	env := *in.vault.Faults
	env.RestartOnlyPod = true // the plan has left out the checks that lack this consent
	env.Gates = gatesOutsideRun(checkerOutsideRun(in.vault.target, target.Traits{}, in.results.accepted), nil).gatesOfFault
	pods, err := in.vault.target.Pods(ctx)
	if err == nil {
		_, err = env.Decide(ctx, fault.Disruption{Pods: pods[:min(1, len(pods))], Others: pods})
	}
	if err == nil {
		err = fault.WithGrant(in.vault.target.CheckPeerRemoval(ctx, in.plan.traits, 0), in.vault.target.Namespace)
	}
	if err == nil || errors.Is(err, fault.ErrStopped) { // the halt has its own note
		return ""
	}
	return "The run restarts no pod, injects no fault and cannot certify Vault, because " + strings.TrimSuffix(err.Error(), ".") + "."
}

// LintGates evaluates only the findings of lint, for a program that changes Vault on purpose.
type LintGates struct{}

// Of returns the value of fault.Env.Gates for a Vault.
func (LintGates) Of(t *target.Target) func(context.Context, fault.GateScope) error {
	g := gatesOutsideRun(checkerOutsideRun(t, target.Traits{}, nil), nil)
	return func(ctx context.Context, _ fault.GateScope) error {
		return g.gatesOfFault(ctx, fault.GateScope{ObjectsOnly: true, LaterPart: true})
	}
}

func (g *gates) gatesOfFault(ctx context.Context, scope fault.GateScope) error {
	return g.decide(ctx, libraryFault, scope)
}

// decide implements fault.Env.Gates. It adds every result that blocks to the report, and returns the first.
func (g *gates) decide(ctx context.Context, next registered, scope fault.GateScope) (refusal error) {
	gates := g.gateChecks()
	for _, gate := range gates { // what the run has reported keeps blocking
		if result, ran := g.results.result(gate.Check.ID); ran && !g.outsideRun && result.Status != report.Skipped {
			refusal = cmp.Or(refusal, g.blockedBy(result, harmlessTo(gate.Check.Gate, next) || onlyLintFindings(gate, result)))
		}
	}
	if refusal != nil {
		return refusal
	}
	var findings []report.Check
	var lintErr error
	var linting sync.WaitGroup
	linting.Go(func() {
		findings, lintErr = g.checker.restartFindings(ctx, findingScope{gates: scope.LaterPart, replacesVolume: next.Check.ReplacesVolume})
	})
	results := g.gateResults(ctx, gates, scope.ObjectsOnly)
	linting.Wait()
	if ctx.Err() != nil {
		return outcome.Inconclusive{Cause: context.Cause(ctx)}
	}
	for i, result := range results {
		gate := gates[i].Check.Gate
		if gate != conformance.GateUnsealer || result.Status == report.Failed { // an unsealer's gate can only prove a defect
			refusal = cmp.Or(refusal, g.blockedBy(result, harmlessTo(gate, next) || onlyLintFindings(gates[i], result)))
		}
		for _, w := range result.TypedWarnings() {
			if scope.Outage && w.Cause == conformance.UntestedChange.ID {
				refusal = cmp.Or(refusal, fmt.Errorf("Vault is down until its pod returns, and %s. %s", w.Text, conformance.UntestedChange.Fix))
			}
		}
	}
	for _, result := range findings {
		if refusal == nil {
			refusal = g.blockedBy(result, lookup(result.ID).Check.Gate != conformance.GateAlways)
		}
	}
	if refusal == nil && lintErr == nil && !scope.ObjectsOnly {
		g.disrupted.Store(true)
	}
	return cmp.Or(refusal, lintErr)
}

// gateChecks returns the checks that are gates.
func (g *gates) gateChecks() (gates []registered) {
	if g.outsideRun {
		return g.library
	}
	for gate := conformance.GateAlways; gate <= conformance.GateFaults; gate++ {
		for _, id := range checksOfGate(gate) {
			gates = append(gates, lookup(id))
		}
	}
	// Without an unsealer, these checks always fail, and lacksUnsealer decides.
	automatic := g.plan.traits.Unsealing != target.UnsealManual && g.plan.traits.Unsealing != target.UnsealUnverified && !g.plan.opts.Unseal
	for _, id := range checksOfGate(conformance.GateUnsealer) {
		if _, ran := g.results.result(id); automatic && (ran || len(g.plan.traits.UnsealerWorkloads) > 0) {
			gates = append(gates, lookup(id))
		}
	}
	return gates
}

// gateRetries is how often a gate that passed earlier is evaluated again while its requests fail.
const gateRetries = 3

// gateResults evaluates the gates on the current state. While an earlier fault may affect Vault, it evaluates only those
// that have no result yet.
func (g *gates) gateResults(ctx context.Context, gates []registered, keep bool) []report.Check {
	results := make([]report.Check, len(gates))
	for attempt := 0; attempt <= gateRetries; attempt++ {
		current := new(conformance.Fixtures).Override(ctx)
		var running sync.WaitGroup
		var again atomic.Bool
		for i, gate := range gates {
			earlier, known := g.latestGate(gate.Check.ID)
			if keep && known {
				results[i] = earlier
				continue
			}
			running.Go(func() {
				g.checker.runDetached(current, gate, g.giveFaults, func(result report.Check) { results[i] = result })
				if results[i].Status == report.Inconclusive && !results[i].Denied && (earlier.Status == report.Passed || earlier.Inapplicable) {
					again.Store(true)
				}
			})
		}
		running.Wait()
		if !again.Load() || attempt == gateRetries || timeline.Sleep(ctx, time.Second) != nil {
			break
		}
	}
	for _, result := range results {
		g.latest.Store(result.ID, result)
	}
	return results
}

// latestGate returns the last result of a gate, from a decision or else from the run.
func (g *gates) latestGate(id string) (report.Check, bool) {
	if result, found := g.latest.Load(id); found {
		return result.(report.Check), true
	}
	return g.results.result(id)
}

// unsealerFix returns the fix of the first warning that a gate has about the unsealer, or "". A failure needs none,
// because no pod is restarted after it.
func (g *gates) unsealerFix() string {
	for _, id := range checksOfGate(conformance.GateUnsealer) {
		result, _ := g.latestGate(id)
		for _, w := range result.TypedWarnings() {
			if strings.HasPrefix(w.Cause, conformance.UnsealerCausePrefix) && w.Advice != nil {
				return "Before the restart, " + id + " found that " + w.Text + ". " + w.Advice.Fix
			}
		}
	}
	return ""
}
