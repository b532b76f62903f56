package ops

import (
	"context"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

var standbysNeverReady = conformance.Cause{
	ID: "standbys-never-ready", Risk: conformance.RiskOutage,
	Problem: "Vault cannot start again after all pods have stopped",
	Fix:     "Add standbyok=true to the readiness probe, or recreate the StatefulSet with podManagementPolicy Parallel.",
}

// standbysBlockStart reports a readiness probe that only the active pod passes, if each pod waits for the previous one.
func standbysBlockStart(ctx context.Context, r *conformance.Case, probe *corev1.Probe) error {
	t := r.Target
	if t.StatefulSet == "" || t.Replicas < 2 || !r.Traits.Raft() || probe == nil || probe.HTTPGet == nil {
		return nil
	}
	if _, failing := failsFor(probe.HTTPGet.Path, r.Traits); !slices.Contains(failing, "standbycode") {
		return nil
	}
	set := conformance.Observe(t.Client.AppsV1().StatefulSets(t.Namespace).Get(ctx, t.StatefulSet, metav1.GetOptions{}))
	if set.Spec.PodManagementPolicy == appsv1.ParallelPodManagement {
		return nil
	}
	return standbysNeverReady.Errorf("", "the readinessProbe fails on a standby, and podManagementPolicy OrderedReady creates a pod only after the previous one is Ready, "+
		"so after all pods have stopped, the first waits for a quorum that never starts")
}
