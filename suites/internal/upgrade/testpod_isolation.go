package upgrade

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/errortext"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/testpod"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/isolation"
)

const (
	// partLabel distinguishes the pods of a check.
	partLabel   = "vaultproof.dev/upgrade-check"
	partTestPod = "twin"
	// neighbors are two pods in the test pod's namespace: a listener, and a control that connects to it.
	neighbors = "neighbour"
	// neighborsTimeout is the time allowed for them to start. Their image is already on the nodes.
	neighborsTimeout = time.Minute
	// isolationTimeout is the time allowed for the network to enforce the policies, which predate the pods.
	isolationTimeout = 20 * time.Second
)

// only selects the pods of a check, or one part of them.
func only(run, part string) metav1.LabelSelector {
	labels := map[string]string{target.RunLabel: run}
	if part != "" {
		labels[partLabel] = part
	}
	return metav1.LabelSelector{MatchLabels: labels}
}

// startNeighbors creates pods that the test pod could reach if its NetworkPolicy had no effect. They accept traffic
// from it and from each other, regardless of other policies in the namespace. meta ties them to the test pod's Job.
func (tw *testPod) startNeighbors(ctx context.Context, image string, pull []corev1.LocalObjectReference, meta metav1.ObjectMeta) error {
	all, own := only(tw.job.Name, ""), only(tw.job.Name, neighbors)
	meta.Name += "-" + neighbors
	open := &networkingv1.NetworkPolicy{ObjectMeta: meta, Spec: networkingv1.NetworkPolicySpec{
		PodSelector: own,
		PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeIngress, networkingv1.PolicyTypeEgress},
		Ingress:     []networkingv1.NetworkPolicyIngressRule{{From: []networkingv1.NetworkPolicyPeer{{PodSelector: &all}}}},
		Egress:      []networkingv1.NetworkPolicyEgressRule{{To: []networkingv1.NetworkPolicyPeer{{PodSelector: &own}}}},
	}}
	if _, err := tw.target.Client.NetworkingV1().NetworkPolicies(meta.Namespace).Create(ctx, open, metav1.CreateOptions{}); err != nil {
		return err
	}
	spec := isolation.Listener(image, pull)
	if err := tw.namespacePods().Fit(&spec); err != nil {
		return err
	}
	labels := maps.Clone(own.MatchLabels)
	labels[kube.ManagedByLabel] = kube.ManagedBy
	helpers := tw.namespacePods().Helpers()
	var err error
	if helpers.Placement, err = isolation.Scheduling(ctx, tw.target); err != nil {
		return err
	}
	job := testpod.Job(meta, 2, testPodDeadline, spec)
	job.Spec.Template.ObjectMeta = metav1.ObjectMeta{Labels: labels, Annotations: kube.NeededFor(testPodDeadline)}
	_, err = helpers.CreateJob(ctx, job)
	return err
}

// reached explains why the test pod's isolation could not be confirmed, or returns "" if it was.
func (tw *testPod) reached(ctx context.Context) string {
	if tw.neighborsErr != nil {
		return "cannot create the pods that verify isolation: " + errortext.Why(tw.neighborsErr)
	}
	near, err := tw.namespacePods().Await(ctx, tw.job.Name+"-"+neighbors, 2, neighborsTimeout)
	if err != nil {
		return "the pods that verify isolation did not start: " + errortext.Why(err)
	}
	if len(near) < 2 {
		return "pod " + near[0].Name + ", which verifies isolation, exited"
	}
	trial := isolation.Trial{Pods: tw.namespacePods(), Control: &near[0], Listener: &near[1]}
	itself := &corev1.Pod{Name: tw.pod, Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: tw.target.Container}}}}
	err = trial.Try(ctx, func(ctx context.Context) error { return trial.Shut(ctx, itself) })
	switch {
	case err == nil:
		return ""
	case errors.Is(err, isolation.ErrOpen):
		return errortext.Why(err)
	}
	return fmt.Sprintf("the isolation test failed to run: %s", errortext.Why(err))
}
