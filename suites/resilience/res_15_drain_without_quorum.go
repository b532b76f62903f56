package resilience

import (
	"context"
	"fmt"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/readiness"
)

const (
	// budgetCatchUp is how long a PodDisruptionBudget may take to count a pod that has just become Ready.
	budgetCatchUp = 15 * time.Second
	// schedulerTime is how long the node stays cordoned after the eviction, for the scheduler to try another one.
	schedulerTime = time.Second
)

var res15 = conformance.Check{
	ID: "RES-15", Area: area, Level: conformance.Must,
	Title:    "service resumes after the active node is drained",
	Profiles: conformance.ProfileFailover,
	Assertion: "without a raft quorum to protect, the active pod's node can be drained and service resumes: " +
		"on a standby within the budget, or on the only pod when it returns",
	Source: "Kubernetes documentation, Safely Drain a Node",
	Observe: "dry-run eviction, then cordon and eviction of the active pod; load through the Service; " +
		"the node of the new pod. With one pod the outage is reported, and has no budget unless --budgets sets one",
	Trials:  3,
	Timeout: 60 * time.Minute, // covers many trials; each has its own timeout
	Needs:   conformance.NeedNoQuorum | conformance.NeedStandby,
	Untimed: conformance.CordonedNode,
	Breaks:  "cordons the node of the active pod, and evicts the Vault pod",

	MeasuredWithout: conformance.NeedStandby,
	Duration:        45 * time.Second,
	// The same eviction as in RES-03, for storage other than raft. With one pod, the outage is only measured.
	Budget: conformance.Budget{P95: 8 * time.Second, Median: 2 * time.Second, Election: 6 * time.Second},
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "A node drain hangs, or interrupts clients for too long",
		Impact:  "Node upgrades stall, or each one causes an outage.",
		Fix: "Allow one unavailable pod in the PodDisruptionBudget, " +
			"and give Vault a grace period that is long enough to release its lock.",
	},
	Injections: conformance.Injections{UntilTakeover: true},
}

var _ = conformance.Assert(res15, conformance.Chaos, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	onePod := r.Target.Replicas == 1
	r.By("draining the node of the active pod under load")
	results, err := trial.Repeat(ctx, r, trial.Plan{
		Make: func(ctx context.Context, states []target.PodState, active target.PodState) (fault.Fault, error) {
			if err := mayBeEvicted(ctx, r, r.Target.Client, &active.Pod, budgetCatchUp); err != nil {
				return nil, err
			}
			return drainOf(r, active.Pod.Name, states)
		},
		Hold: func(ctx context.Context, _ trial.ActiveFault) error {
			return trial.FlowUntil(ctx, r, time.Now().Add(schedulerTime))
		},
		Outage: r.Budget,
	}, afterEachTrial(ctx, r, func(g Gomega, res trial.Result) {
		if !onePod {
			g.Expect(res).To(failOverToStandby())
		}
	}))
	if err != nil {
		return err
	}
	if pods, err := r.Target.Pods(ctx); err == nil && onePod && len(pods) == 1 && pods[0].Spec.NodeName == results[len(results)-1].Target {
		r.PassesAs("service resumes once the drained node is uncordoned")
		r.Remark("the pod could not move to another node, and started again when node %s was uncordoned; "+
			"in a real drain the outage lasts as long as the node's maintenance", pods[0].Spec.NodeName)
	}
	r.By("comparing the outages with the budget")
	g.Expect(results).To(stayWithinOptionalBudget(r))
	return nil
})

// mayBeEvicted checks that the pod of a healthy Vault becomes evictable within the given time.
func mayBeEvicted(ctx context.Context, r *conformance.Case, client kubernetes.Interface, pod *corev1.Pod, within time.Duration) error {
	var refusal string
	err := r.Intercept(ctx, func(g Gomega) {
		g.Eventually(func() (_ string, err error) {
			refusal, err = kube.TryEviction(ctx, client, pod)
			return refusal, conformance.Violation(err)
		}).Within(within).ProbeEvery(time.Second).Should(BeEmpty(), conformance.Because("pod %s was not yet evictable", pod.Name))
	})
	switch {
	case apierrors.IsForbidden(err):
		return fmt.Errorf("%w: %w", fault.ErrUnavailable, err)
	case refusal != "" && ctx.Err() == nil && r.Traits.OnlyActiveReady:
		return readiness.StandbysAreNotReady.Errorf("", "pod %s cannot be evicted although Vault is healthy (%s), so every drain of node %s hangs: "+
			"only the active pod is Ready, and the PodDisruptionBudget counts the standbys as unavailable", pod.Name, refusal, pod.Spec.NodeName)
	case refusal != "" && ctx.Err() == nil:
		return fmt.Errorf("pod %s cannot be evicted although Vault is healthy (%s), so every drain of node %s hangs: "+
			"allow one unavailable pod in the PodDisruptionBudget, or remove it", pod.Name, refusal, pod.Spec.NodeName)
	}
	return r.ObservationError(err)
}
