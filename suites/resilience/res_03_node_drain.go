package resilience

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/onsi/gomega/types"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/schedule"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

var res03 = conformance.Check{
	ID: "RES-03", Area: area, Level: conformance.Must,
	Title:    "node drains preserve the quorum",
	Profiles: conformance.ProfileQuick | conformance.ProfileFailover,
	Estimate: conformance.Estimate{EveryPod: true},
	Assertion: "draining each node in turn never loses quorum: " +
		"evictions that would lose it are refused until the drained pod is back, each pod returns unsealed and as a voter, " +
		"every outage is within the budget, and draining a standby does not affect the active pod",
	Source: "hashicorp/vault-helm#522, hashicorp/vault#24995",
	Observe: "drain of each Vault node through the eviction API, in an order chosen by the seed; dry-run evictions of the " +
		"other pods until the drained pod is back; seal status of all pods; raft configuration; load through the active Service",
	Trials:  3,
	Timeout: 3 * time.Hour, // covers many rounds; each drain has its own timeout
	Needs:   conformance.NeedRaft | conformance.NeedStandby,
	Untimed: conformance.CordonedNode,
	Breaks: "cordons the node of each Vault pod in turn, at least once each " +
		"(profile quick: only the active pod's node), and evicts the Vault pod",
	Duration: 70 * time.Second,
	// An eviction is a graceful delete, while other pods are evicted from the same node.
	Budget: conformance.Budget{P95: 8 * time.Second, Median: 2 * time.Second, Election: 6 * time.Second},
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "Draining nodes one at a time disrupts Vault",
		Impact:  "A node upgrade can cause a loss of quorum.",
		Fix:     "Use a PodDisruptionBudget that blocks the next eviction until the previous pod is unsealed and a voter again.",
	},
}

// slowDrain has the cause of the check's other failures, so that their acceptances still cover it.
var slowDrain = conformance.Cause{
	ID: report.OtherCause, Legacy: true,
	Fix: "The drains kept the quorum, but clients waited too long. Read the stages and logs of the trial in report.html.",
}

var _ = conformance.Assert(res03, conformance.Chaos, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	if err := trial.InRaft(ctx, r); err != nil {
		return err
	}
	r.By("reading the raft voters")
	voters, err := readVoters(ctx, r, trial.TraitsOf(ctx, r))
	if err != nil {
		return err
	}
	pods := conformance.Observe(r.Target.Pods(ctx))
	g.Expect(pods).NotTo(BeEmpty(), r.Inconclusive("no Vault pods found"))
	g.Expect(voters).To(tolerateLosingOneOf(len(pods)))

	r.By("draining each node under load, and trying to evict the other pods until the drained pod is back")
	var evicted []string
	drains, err := trial.Follow(ctx, r, conformance.Observe(drainOrder(ctx, r, pods)), func(s schedule.Step) trial.Plan {
		pod := drainedPod{name: s.Target, majority: voters.majority(), readStates: r.Target.State}
		return trial.Plan{
			Make: func(ctx context.Context, states []target.PodState, active target.PodState) (fault.Fault, error) {
				if err := budgetAllowsDrain(ctx, r, &active.Pod); err != nil {
					return nil, err
				}
				evicted = podsOnSameNode(s.Target, states)
				return drainOf(r, s.Target, states)
			},
			Hold: func(ctx context.Context, _ trial.ActiveFault) error {
				_, err := pod.checkEvictions(ctx, r)
				return err
			},
			Return: func(ctx context.Context, _ trial.ActiveFault) error { return pod.watchReturn(ctx, r) },
			Outage: r.Budget,
		}
	}, func(s schedule.Step, res trial.Result) error {
		// A failure in the recorded events is final, even if the run is canceled during the wait for the voters.
		recorded := r.Proven(r.Intercept(ctx, func(g Gomega) {
			g.Expect(res).To(satisfyEach(
				failOverOnlyIfActiveIsEvicted(r, s.Target, evicted),
				keepQuorum(r, s.N, voters.majority()),
				restartInTime(r, s.Target),
			))
		}))
		return trial.JoinErrors([]error{recorded, voters.awaitRestored(ctx, r)})
	})
	if err != nil {
		return err
	}
	r.By("comparing the outages with the budget")
	overrun := r.Intercept(ctx, func(g Gomega) { g.Expect(drains.Results).To(stayWithinBudgetByRole(r)) })
	return trial.JoinErrors(append(drains.LeftOut, r.Proven(slowDrain.Wrap("", overrun)))) // every node has to be drained
})

// budgetAllowsDrain fails if a PodDisruptionBudget refuses to evict the active pod, which blocks a drain forever.
func budgetAllowsDrain(ctx context.Context, r *conformance.Case, active *corev1.Pod) error {
	refused := mayBeEvicted(ctx, r, r.Target.Client, active, budgetCatchUp)
	if !conformance.IsFailure(refused) || r.Traits.OnlyActiveReady {
		return refused
	}
	pods, err := r.Target.Pods(ctx)
	if err != nil {
		return r.ObservationError(err)
	}
	if slices.ContainsFunc(pods, func(pod corev1.Pod) bool { return !target.PodReady(&pod) }) {
		return nil // the budget is right to refuse, and the drain waits for that pod
	}
	return refused
}

// drainOrder returns one step for each trial, and at least one for each pod's node.
func drainOrder(ctx context.Context, r *conformance.Case, pods []corev1.Pod) ([]schedule.Step, error) {
	var names []string
	for _, p := range pods {
		names = append(names, p.Name)
	}
	if r.SingleTrial() {
		active, err := r.Target.Active(ctx)
		if err != nil {
			return nil, err
		}
		names = []string{active.Pod.Name}
		r.PassesAs("draining the active pod's node preserves the quorum")
		r.Omit("the other nodes, because the profile injects each fault once")
	}
	drains := max(r.Trials, len(names))
	return schedule.Rounds((&fault.NodeDrain{}).Kind(), names, (drains+len(names)-1)/len(names), r.Rand)[:drains], nil
}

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

// failOverOnlyIfActiveIsEvicted requires a failover if the drain of the pod's node evicted the active pod, and no
// election otherwise.
func failOverOnlyIfActiveIsEvicted(r *conformance.Case, pod string, evicted []string) types.GomegaMatcher {
	return conformance.Matcher(func(res trial.Result) error {
		if slices.Contains(evicted, res.Active) {
			return trial.TookOver(res)
		}
		return trial.InconclusiveIfBusy(r, res.Events, res.At, res.Elected(), checkNoElection(pod, res))
	})
}

// checkNoElection returns an error if draining a standby caused an election.
func checkNoElection(standby string, res trial.Result) error {
	if res.Phases.Elected == nil {
		return nil
	}
	return fmt.Errorf("draining standby %s (%s of %s, %s) made the active pod %s lose leadership: "+
		"raft elected a leader again %s later; restarting a standby must not cause an election (hashicorp/vault#24995)",
		standby, res.Kind, res.Target, res.ID, res.Active, trial.Round(res.Elected().Sub(res.At)))
}

// stayWithinBudgetByRole evaluates drains of the active pod separately from drains of standbys. The latter need not
// cause an outage, so combining them would hide the tail.
func stayWithinBudgetByRole(r *conformance.Case) types.GomegaMatcher {
	return conformance.Matcher(func(results []trial.Result) error {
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
	})
}

// restartInTime holds the drained pod to the budget of RES-08 in a profile that drains once and never restarts all
// pods. A slow start causes no outage while the other pods serve, but all pods cannot restart faster than one.
func restartInTime(r *conformance.Case, pod string) types.GomegaMatcher {
	return conformance.Matcher(func(res trial.Result) error {
		if !r.SingleTrial() {
			return nil
		}
		took, observed := restartTime(res, pod)
		if !observed {
			return r.Inconclusive("cannot measure the restart of pod %s: it was not observed to become unsealed after the drain", pod)
		}
		r.Measure("restart_ms", float64(took.Milliseconds()))
		return trial.InTime(r, res, r.BudgetOf(res08.ID), func(budget time.Duration) error {
			if took <= budget {
				return nil
			}
			return fmt.Errorf("pod %s took %s from the end of the drain until it was unsealed, "+
				"so a restart of all pods would exceed the budget of %s, %s", pod, trial.Round(took), res08.ID, budget)
		})
	})
}

// restartTime returns the time from the end of the drain until the replacement of the pod was unsealed. It is 0 if the
// pod moved to another node before that.
func restartTime(res trial.Result, pod string) (took time.Duration, observed bool) {
	// The evicted pod can report that it is unsealed while it steps down, so only the last change counts.
	for _, e := range slices.Backward(res.Events) {
		if e.Kind == timeline.Seal && e.Subject == pod && e.Value == "unsealed" && e.At.After(res.At) {
			return max(0, e.At.Sub(res.Ending)), true
		}
	}
	return 0, false
}
