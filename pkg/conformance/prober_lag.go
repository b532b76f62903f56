package conformance

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// Lateness returns the longest delay with which the prober started an operation between from and to. Such a delay is
// caused by CPU starvation of the prober, not by Vault.
func (t *Traffic) Lateness(from, to time.Time) time.Duration { return t.prober.Lateness(from, to) }

// Expired returns an error if Vault had rejected the load's token as expired by the given time. Failed requests
// after that are not an outage of Vault.
func (t *Traffic) Expired(by time.Time) error { return t.access.Expired(by) }

// Contention returns the prober's estimate of the factor by which CPU starvation slowed Vault down. It returns 1 if
// t.Apart is true.
func (t *Traffic) Contention(events []timeline.Event, from, to time.Time) float64 {
	if t != nil && t.Apart {
		return 1
	}
	return timeline.MeanContention(events, from, to)
}

// compareMachines sets t.Apart.
func (t *Traffic) compareMachines(ctx context.Context, namespace string) error {
	prober, err := t.target.Client.CoreV1().Pods(namespace).Get(ctx, t.prober.Pod(), metav1.GetOptions{})
	if err != nil {
		return fmt.Errorf("reading pod %s/%s: %w", namespace, t.prober.Pod(), err)
	}
	vaults, err := t.target.Pods(ctx)
	if err != nil {
		return err
	}
	nodes, err := t.target.Nodes(ctx)
	if err != nil {
		return err
	}
	t.Apart = onSeparateMachines(nodes, prober.Spec.NodeName, vaults)
	return nil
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
