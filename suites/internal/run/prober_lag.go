package run

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func (t *traffic) Lateness(from, to time.Time) time.Duration { return t.prober.Lateness(from, to) }

func (t *traffic) Expired(by time.Time) error { return t.access.Expired(by) }

// compareMachines returns the value of conformance.Traffic.Apart.
func (t *traffic) compareMachines(ctx context.Context, namespace string) (apart bool, err error) {
	prober, err := t.target.Client.CoreV1().Pods(namespace).Get(ctx, t.prober.Pod(), metav1.GetOptions{})
	if err != nil {
		return false, fmt.Errorf("reading pod %s/%s: %w", namespace, t.prober.Pod(), err)
	}
	vaults, err := t.target.Pods(ctx)
	if err != nil {
		return false, err
	}
	nodes, err := t.target.Nodes(ctx)
	if err != nil {
		return false, err
	}
	return onSeparateMachines(nodes, prober.Spec.NodeName, vaults), nil
}

// onSeparateMachines reports whether any Vault pod is known to run on a different kernel than the prober. The nodes of kind share
// a kernel and report the same boot ID. A node that is missing or has no boot ID is assumed to share the kernel, so
// that an overloaded machine makes an outage inconclusive instead of failing a healthy Vault.
func onSeparateMachines(nodes []corev1.Node, prober string, vaults []corev1.Pod) bool {
	boots := map[string]string{}
	for _, n := range nodes {
		boots[n.Name] = n.Status.NodeInfo.BootID
	}
	own := boots[prober]
	return own != "" && slices.ContainsFunc(vaults, func(p corev1.Pod) bool {
		boot := boots[p.Spec.NodeName]
		return boot != "" && boot != own
	})
}
