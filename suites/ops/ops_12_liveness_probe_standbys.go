package ops

import (
	"cmp"
	"context"
	"errors"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

var (
	standbysNeverReady = conformance.Cause{
		ID: "standbys-never-ready", Risk: conformance.RiskOutage,
		Problem: "Vault cannot start again after all pods have stopped",
		Fix:     "Add standbyok=true to the readiness probe, or recreate the StatefulSet with podManagementPolicy Parallel.",
	}
	podsNeverCreated = conformance.Cause{
		ID: standbysNeverReady.ID, Risk: conformance.RiskOutage,
		Problem: "Not all Vault pods can start", Fix: standbysNeverReady.Fix,
	}
	rolloutWaitsForStandby = conformance.Cause{
		ID: "rollout-waits-for-standby", Risk: conformance.RiskSafeguard,
		Problem: "A rolling update never finishes",
		Fix: "Add standbyok=true to the readiness probe, or replace the pods yourself: " +
			"use the update strategy OnDelete in a StatefulSet, or Recreate in a Deployment.",
	}
)

// formerLeaderBound is the default bound of the routing promise for a running pod that is not active.
const formerLeaderBound = 8 * time.Second

// checkUnreadyStandbys reports what waits for a standby, if only the active pod passes the readiness probe.
func checkUnreadyStandbys(ctx context.Context, r *conformance.Case, spec corev1.PodSpec) error {
	t := r.Target
	if !r.Traits.OnlyActiveReady {
		return nil
	}
	if probe := podspec.ActiveProbe(spec, t.Container); probe != nil && r.Traits.ReadinessRoute {
		if _, removal := podspec.ProbeDelays(probe); removal > formerLeaderBound {
			r.Warn("Service %s keeps routing to a former active pod for up to %s (periodSeconds × failureThreshold of the readiness probe), "+
				"and the routing promise allows %s: use periodSeconds 2 and failureThreshold 2", t.ActiveService, removal, formerLeaderBound)
		}
	}
	if t.Deployment != "" {
		deployment := conformance.Observe(t.Client.AppsV1().Deployments(t.Namespace).Get(ctx, t.Deployment, metav1.GetOptions{}))
		return checkDeploymentRollout(deployment.Spec.Strategy, t.Replicas)
	}
	set := conformance.Observe(t.Client.AppsV1().StatefulSets(t.Namespace).Get(ctx, t.StatefulSet, metav1.GetOptions{}))
	return errors.Join(
		checkStartOrder(set.Spec.PodManagementPolicy, t.Replicas, r.Traits.Raft()),
		checkStatefulSetRollout(set.Spec.UpdateStrategy, t.Replicas),
	)
}

func checkStartOrder(policy appsv1.PodManagementPolicyType, replicas int, raft bool) error {
	const cause = "the readinessProbe fails on a standby, and podManagementPolicy OrderedReady creates a pod only after the previous one is Ready"
	switch {
	case policy == appsv1.ParallelPodManagement:
		return nil
	case raft:
		return standbysNeverReady.Errorf("", "%s, so after all pods have stopped, the first waits for a quorum that never starts", cause)
	case replicas > 2:
		return podsNeverCreated.Errorf("", "%s, so no pod after the first standby is created", cause)
	}
	return nil
}

func checkStatefulSetRollout(strategy appsv1.StatefulSetUpdateStrategy, replicas int) error {
	update := cmp.Or(strategy.RollingUpdate, &appsv1.RollingUpdateStatefulSetStrategy{})
	// With a partition, the operator decides when the next pod is replaced.
	staged := update.Partition != nil && *update.Partition > 0
	if strategy.Type == appsv1.OnDeleteStatefulSetStrategyType || staged || replacesAll(update.MaxUnavailable, replicas) {
		return nil
	}
	return rolloutWaitsForStandby.Errorf("", "the readinessProbe fails on a standby, and updateStrategy RollingUpdate waits until "+
		"each replaced pod is Ready, so a rollout stops at the first standby and leaves the other pods outdated")
}

func checkDeploymentRollout(strategy appsv1.DeploymentStrategy, replicas int) error {
	update := cmp.Or(strategy.RollingUpdate, &appsv1.RollingUpdateDeployment{})
	if strategy.Type == appsv1.RecreateDeploymentStrategyType || replacesAll(update.MaxUnavailable, replicas) {
		return nil
	}
	return rolloutWaitsForStandby.Errorf("", "the readinessProbe fails on a standby, and strategy RollingUpdate keeps the active pod "+
		"until a new pod is Ready, so a rollout never replaces it")
}

// replacesAll reports whether maxUnavailable lets a rollout proceed without any Ready pod.
func replacesAll(maxUnavailable *intstr.IntOrString, replicas int) bool {
	n, err := intstr.GetScaledValueFromIntOrPercent(maxUnavailable, replicas, false)
	return err == nil && n >= replicas
}
