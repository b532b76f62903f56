package conformance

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

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Gate declares which disruptions depend on a check, because its failure means that a pod would not recover or could
// not lead.
type Gate uint8

// The first four gates block all restarts and faults unless the check has passed or does not apply. The run evaluates
// them even if they are not selected. They differ in what remains blocked if the user accepts the finding.
const (
	// GateAlways still blocks everything.
	GateAlways Gate = iota + 1
	// GateUnlessAccepted then blocks nothing.
	GateUnlessAccepted
	// GateVolumeReplacement still blocks the checks that set ReplacesVolume.
	GateVolumeReplacement
	// GateFaults still blocks faults, but permits the restart of a standby.
	GateFaults
	// GateUnsealer reports whether restarted pods are unsealed. If the run relies on Vault's own unsealer, a failed or
	// inconclusive result blocks all disruptions.
	GateUnsealer
	// GatePersistence is reported as the cause if disruptions are blocked because Vault keeps its data in memory.
	GatePersistence
	// GateUnprovenUnsealer marks the rehearsal that must pass before any fault if the unsealer is only inferred, or the
	// run unseals pods itself.
	GateUnprovenUnsealer
)

// checks returns the sorted IDs of the checks that declare the gate.
func (g Gate) checks() []string {
	return idsOf(slices.DeleteFunc(Checks(), func(c Check) bool { return c.Gate != g }))
}

// harmlessTo reports whether the gate's finding cannot turn a disruption into an outage.
func (g Gate) harmlessTo(next registered) bool {
	return g == GateUnlessAccepted || g == GateVolumeReplacement && !next.check.ReplacesVolume || g == GateFaults && !next.injectsFault()
}

// faultsFor returns the Env of a check, whose gates depend on what the check disrupts.
func (s *session) faultsFor(next registered) *fault.Env {
	if s.faults == nil {
		return nil
	}
	env := *s.faults
	env.Gates = func(ctx context.Context, scope fault.GateScope) error { return s.gates(ctx, next, scope) }
	return &env
}

// restartBlocked returns why a check that restarts a pod or injects a fault must not start. Each of its disruptions is
// decided again, except those of a custom check that uses its own client.
func (s *session) restartBlocked(next registered) error {
	if next.kind != Chaos && next.disruption(s.traits) == "" {
		return nil
	}
	ctx := s.runContext()
	if s.faults == nil || s.target == nil { // the session has no cluster
		return s.gates(ctx, next, fault.GateScope{ObjectsOnly: true})
	}
	pods, err := s.target.Pods(ctx)
	if err == nil {
		_, err = s.faultsFor(next).Decide(ctx, fault.Disruption{Others: pods, InTurn: next.custom})
	}
	if err == nil || errors.As(err, new(report.BlockedError)) {
		return err
	}
	return skipped{s.notDisrupted() + ", because " + err.Error()}
}

// refusalNote tells the user in advance that the objects in the cluster block the plan's disruptions. It returns "" if
// they do not.
func (s *session) refusalNote(ctx context.Context, p Plan) string {
	if len(p.Disruptions) == 0 {
		return ""
	}
	env := *s.faults
	env.RestartOnlyPod = true // the plan has left out the checks that lack this consent
	env.Gates = (&session{target: s.target, accepted: s.accepted, outsideRun: true}).gatesOfFault
	pods, err := s.target.Pods(ctx)
	if err == nil {
		_, err = env.Decide(ctx, fault.Disruption{Pods: pods[:min(1, len(pods))], Others: pods})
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
	gates := (&session{target: t, outsideRun: true}).gatesOfFault
	return func(ctx context.Context, _ fault.GateScope) error {
		return gates(ctx, fault.GateScope{ObjectsOnly: true, LaterPart: true})
	}
}

func (s *session) gatesOfFault(ctx context.Context, scope fault.GateScope) error {
	return s.gates(ctx, libraryFault, scope)
}

// gates implements fault.Env.Gates. It adds every result that blocks to the report, and returns the first.
func (s *session) gates(ctx context.Context, next registered, scope fault.GateScope) (refusal error) {
	gates := s.gateChecks()
	for _, gate := range gates { // what the run has reported keeps blocking
		if result, ran := s.result(gate.check.ID); ran && !s.outsideRun && result.Status != report.Skipped {
			refusal = cmp.Or(refusal, s.blockedBy(result, gate.check.Gate.harmlessTo(next) || onlyLintFindings(gate, result)))
		}
	}
	if refusal != nil {
		return refusal
	}
	var findings []report.Check
	var lintErr error
	var linting sync.WaitGroup
	linting.Go(func() {
		findings, lintErr = s.restartFindings(ctx, findingScope{gates: scope.LaterPart, replacesVolume: next.check.ReplacesVolume})
	})
	results := s.gateResults(ctx, gates, scope.ObjectsOnly)
	linting.Wait()
	if ctx.Err() != nil {
		return inconclusive{context.Cause(ctx)}
	}
	for i, result := range results {
		gate := gates[i].check.Gate
		if gate != GateUnsealer || result.Status == report.Failed { // an unsealer's gate can only prove a defect
			refusal = cmp.Or(refusal, s.blockedBy(result, gate.harmlessTo(next) || onlyLintFindings(gates[i], result)))
		}
		for _, w := range result.TypedWarnings() {
			if scope.Outage && w.Cause == UntestedChange.ID {
				refusal = cmp.Or(refusal, fmt.Errorf("Vault is down until its pod returns, and %s. %s", w.Text, UntestedChange.Fix))
			}
		}
	}
	for _, result := range findings {
		if result.Denied {
			s.warnOfDenied(result)
		} else if refusal == nil {
			refusal = s.blockedBy(result, lookup(result.ID).check.Gate != GateAlways)
		}
	}
	if refusal == nil && lintErr == nil && !scope.ObjectsOnly {
		s.disrupted.Store(true)
	}
	return cmp.Or(refusal, lintErr)
}

// gateChecks returns the checks that are gates for this session.
func (s *session) gateChecks() (gates []registered) {
	if s.outsideRun {
		return s.libraryGates
	}
	for gate := GateAlways; gate <= GateFaults; gate++ {
		for _, id := range gate.checks() {
			gates = append(gates, lookup(id))
		}
	}
	// Without an unsealer, these checks always fail, and lacksUnsealer decides.
	automatic := s.traits.Unsealing != target.UnsealManual && s.traits.Unsealing != target.UnsealUnverified && !s.opts.Unseal
	for _, id := range GateUnsealer.checks() {
		if _, ran := s.result(id); automatic && (ran || len(s.traits.UnsealerWorkloads) > 0) {
			gates = append(gates, lookup(id))
		}
	}
	return gates
}

// gateRetries is how often a gate that passed earlier is evaluated again while its requests fail.
const gateRetries = 3

// gateResults evaluates the gates on the current state. While an earlier fault may affect Vault, it evaluates only those
// that have no result yet.
func (s *session) gateResults(ctx context.Context, gates []registered, keep bool) []report.Check {
	results := make([]report.Check, len(gates))
	for attempt := 0; attempt <= gateRetries; attempt++ {
		current := context.WithValue(ctx, decisionKey{}, &fixtureCache{})
		var running sync.WaitGroup
		var again atomic.Bool
		for i, gate := range gates {
			earlier, known := s.latestGate(gate.check.ID)
			if keep && known {
				results[i] = earlier
				continue
			}
			running.Go(func() {
				s.runDetached(current, gate, func(result report.Check) { results[i] = result })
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
		s.latestGates.Store(result.ID, result)
	}
	return results
}

// latestGate returns the last result of a gate, from a decision or else from the run.
func (s *session) latestGate(id string) (report.Check, bool) {
	if result, found := s.latestGates.Load(id); found {
		return result.(report.Check), true
	}
	return s.result(id)
}

// unsealerFix returns the fix of the first warning that a gate has about the unsealer, or "". A failure needs none,
// because no pod is restarted after it.
func (s *session) unsealerFix() string {
	for _, id := range GateUnsealer.checks() {
		result, _ := s.latestGate(id)
		for _, w := range result.TypedWarnings() {
			if strings.HasPrefix(w.Cause, UnsealerCausePrefix) && w.Advice != nil {
				return "Before the restart, " + id + " found that " + w.Text + ". " + w.Advice.Fix()
			}
		}
	}
	return ""
}

// UntestedChange is the cause of a gate's warning about a change that no pod has started with. It blocks a disruption
// during which Vault is down.
var UntestedChange = Cause{ID: "untested-change", Fix: "Restart a pod yourself at a planned time, or revert the change."}

// UnsealerCausePrefix starts the IDs of the causes that can explain why a restarted pod stays sealed.
const UnsealerCausePrefix = "unsealer-"
