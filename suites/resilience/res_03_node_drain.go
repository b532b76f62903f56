package resilience

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/schedule"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/timeline"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

// unresponsiveTolerance is how long an unresponsive pod still counts as unsealed. Vault delays responses while it
// changes role, for more than a second on a busy machine. Two pods that are really down stay down much longer,
// because startup itself takes this long.
const unresponsiveTolerance = 3 * time.Second

var res03 = conformance.Check{
	ID: "RES-03", Area: area, Level: conformance.Must,
	Assertion: "draining each node in turn never loses quorum: evictions that would lose it are refused until the drained pod is back, each pod returns unsealed and as a voter, every outage is within the budget, and draining a standby does not affect the active pod",
	Source:    "hashicorp/vault-helm#522, hashicorp/vault#24995",
	Observe:   "drain of each Vault node through the eviction API, in an order chosen by the seed; dry-run evictions of the other pods until the drained pod is back; seal status of all pods; raft configuration; load through the active Service",
	Trials:    5,
	Timeout:   3 * time.Hour, // covers many rounds; each drain has its own timeout
	Needs:     conformance.NeedRaft | conformance.NeedStandby,
	Breaks:    "cordons the node of each Vault pod in turn, at least once each (profile quick: only the active pod's node), and evicts the Vault pod",
	Duration:  112 * time.Second,
	// An eviction is a graceful delete, while other pods are evicted from the same node.
	Budget: conformance.Budget{P95: 8 * time.Second, Median: 2 * time.Second, Election: 6 * time.Second},
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "Draining nodes one at a time disrupts Vault",
		Impact:  "A node upgrade can cause a loss of quorum.",
		Fix:     "Use a PodDisruptionBudget that blocks the next eviction until the previous pod is unsealed and a voter again.",
	},
}

var _ = conformance.It(res03, conformance.Chaos, func(ctx ginkgo.SpecContext, r *conformance.Case) error {
	if err := trial.InRaft(ctx, r); err != nil {
		return err
	}
	voted, err := readVoters(ctx, r, trial.TraitsOf(ctx, r))
	if err != nil {
		return err
	}
	pods, err := r.Target.Pods(ctx)
	if err != nil {
		return r.ObservationError(err)
	}
	if len(pods) == 0 {
		return r.Inconclusive("no Vault pods found")
	}
	if err := voted.checkDrainable(len(pods)); err != nil {
		return err
	}
	var names []string
	for _, p := range pods {
		names = append(names, p.Name)
	}
	if r.SingleTrial() {
		active, err := r.Target.Active(ctx)
		if err != nil {
			return r.ObservationError(err)
		}
		names = []string{active.Pod.Name}
		r.Note("only the node of the active pod %s was drained, because the profile injects each fault once", active.Pod.Name)
	}
	drains := max(r.Trials, len(names)) // at least one per node
	steps := schedule.Rounds((&fault.NodeDrain{}).Kind(), names, (drains+len(names)-1)/len(names), r.Rand)[:drains]
	var drained []string // the pods on the node of the step
	followed, err := trial.Follow(ctx, r, steps, func(s schedule.Step) trial.Plan {
		out := drainedPod{name: s.Target, majority: voted.majority(), look: r.Target.State}
		return trial.Plan{
			Make: func(_ context.Context, states []target.PodState, _ target.PodState) (fault.Fault, error) {
				drained = podsOnSameNode(s.Target, states)
				return drainOf(r, s.Target, states)
			},
			Hold: func(ctx context.Context, _ trial.ActiveFault) error {
				_, err := out.checkEvictions(ctx, r)
				return err
			},
			Return: func(ctx context.Context, _ trial.ActiveFault) error { return out.watchReturn(ctx, r) },
			Outage: r.Budget,
		}
	}, func(s schedule.Step, res trial.Result) error { return checkDrain(ctx, r, s, res, drained, voted) })
	if err != nil {
		return err
	}
	// Every node has to be drained, so a skipped step counts.
	return trial.JoinErrors(append(followed.LeftOut, r.Proven(withinBudgetByRole(r, followed.Results))))
})

// podsOnSameNode returns the Vault pods on the given pod's node, including that pod.
func podsOnSameNode(pod string, states []target.PodState) []string {
	var names []string
	node := ""
	for _, s := range states {
		if s.Pod.Name == pod {
			node = s.Pod.Spec.NodeName
		}
	}
	for _, s := range states {
		if s.Pod.Spec.NodeName == node {
			names = append(names, s.Pod.Name)
		}
	}
	return names
}

// drainOf returns a fault that drains the given pod's node.
func drainOf(r *conformance.Case, pod string, states []target.PodState) (fault.Fault, error) {
	for _, s := range states {
		if s.Pod.Name == pod {
			return &fault.NodeDrain{Env: r.Faults, Node: s.Pod.Spec.NodeName, Pods: r.Target.Selector}, nil
		}
	}
	return nil, r.Inconclusive("pod %s no longer exists", pod)
}

// checkDrain evaluates one drain after Vault is healthy again.
func checkDrain(ctx context.Context, r *conformance.Case, s schedule.Step, res trial.Result, drained []string, voted votes) error {
	var leadership error
	if slices.Contains(drained, res.Active) {
		leadership = trial.TookOver(res)
	} else {
		leadership = trial.InconclusiveIfBusy(r, res.Events, res.At, res.Elected(), checkNoElection(s.Target, res))
	}
	if conformance.IsFailure(leadership) {
		return leadership
	}
	without, observed := withoutQuorum(res.Events, voted.majority(), res.At, res.End)
	if !observed {
		return r.Inconclusive("cannot verify that quorum was kept: no seal status was recorded")
	}
	r.Measure(trial.Name(r, s.N, "without_quorum_ms"), float64(without.Milliseconds()))
	quorum := keptQuorum(without, voted.majority(), r.Target.Replicas, res)
	if quorum != nil {
		quorum = unlessOnlyTimeouts(r, res, voted.majority(), quorum)
	}
	return trial.JoinErrors([]error{quorum, trial.UnsealedInTime(r, res, s.Target), restartedInTime(r, res, s.Target), voted.back(ctx, r), leadership})
}

// checkNoElection returns an error if draining a standby caused an election.
func checkNoElection(standby string, res trial.Result) error {
	if res.Phases.Elected == nil {
		return nil
	}
	return fmt.Errorf("draining standby %s (%s of %s, %s) made the active pod %s lose leadership: raft elected a leader again %s later; restarting a standby must not cause an election (hashicorp/vault#24995)",
		standby, res.Kind, res.Target, res.ID, res.Active, trial.Round(res.Elected().Sub(res.At)))
}

// keptQuorum checks the longest period in which no majority was unsealed.
func keptQuorum(without time.Duration, majority, replicas int, res trial.Result) error {
	if without <= unresponsiveTolerance {
		return nil
	}
	return fmt.Errorf("quorum was lost for %s during %s (%s of %s): fewer than %d of %d pods reported that they were unsealed (up to %s without a response is tolerated)",
		trial.Round(without), res.ID, res.Kind, res.Target, majority, replicas, unresponsiveTolerance)
}

// unlessOnlyTimeouts makes a lost quorum inconclusive if its only evidence is status requests that timed out on an
// overloaded machine.
func unlessOnlyTimeouts(r *conformance.Case, res trial.Result, majority int, lost error) error {
	responses := slices.DeleteFunc(slices.Clone(res.Events), func(e timeline.Event) bool {
		return e.Kind == timeline.Seal && e.Detail == probe.NoResponse
	})
	if without, _ := withoutQuorum(responses, majority, res.At, res.End); without > unresponsiveTolerance || res.Overload() == "" {
		return lost
	}
	return r.Overloaded("%w; but the status requests only timed out, and %s", lost, res.Overload())
}

// withoutQuorum returns the longest period between from and until in which fewer than a majority of the pods
// reported being unsealed. observed is false if no seal status was recorded. Events must be in time order.
func withoutQuorum(events []timeline.Event, majority int, from, until time.Time) (longest time.Duration, observed bool) {
	unsealed := map[string]bool{}
	var since time.Time // when the majority was lost; zero while there is one
	look := func(at time.Time) {
		n := 0
		for _, is := range unsealed {
			if is {
				n++
			}
		}
		switch lost := n < majority; {
		case !lost && !since.IsZero():
			longest = max(longest, at.Sub(since))
			since = time.Time{}
		case lost && since.IsZero():
			since = at
		}
	}
	began := false
	for _, e := range events {
		if e.Kind != timeline.Seal || e.At.After(until) {
			continue
		}
		if !began && e.At.After(from) {
			began = true
			look(from)
		}
		observed = true
		unsealed[e.Subject] = e.Value == "unsealed"
		if began {
			look(e.At)
		}
	}
	if !began {
		look(from)
	}
	if !since.IsZero() {
		longest = max(longest, until.Sub(since))
	}
	return longest, observed
}

// withinBudgetByRole evaluates drains of the active pod separately from drains of standbys. The latter need not
// cause an outage, so combining them would hide the tail.
func withinBudgetByRole(r *conformance.Case, results []trial.Result) error {
	var active, standby []trial.Result
	for _, res := range results {
		if res.Phases.Elected != nil {
			active = append(active, res)
		} else {
			standby = append(standby, res)
		}
	}
	var errs []error
	for _, some := range [][]trial.Result{active, standby} {
		if len(some) > 0 {
			errs = append(errs, trial.HeldToBudget(r, some, r.Budget))
		}
	}
	return trial.JoinErrors(errs)
}
