package fault

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// ClientPartition blocks traffic in both directions between Vault pods and their clients. Peers, the key
// store, the API server and kubelet probes are not affected, so nothing in Kubernetes shows that clients
// are not served.
type ClientPartition struct {
	Env  *Env
	Pods []string
	// Clients is the label selector for client pods, in all namespaces. A client that starts later has another
	// address and is not blocked.
	Clients string
	// Duration is the time after which the partition ends automatically, in whole seconds.
	Duration time.Duration
}

// Kind returns "client-partition".
func (f *ClientPartition) Kind() string { return "client-partition" }

// Target returns the Vault pod names and the client selector.
func (f *ClientPartition) Target() string {
	return fmt.Sprintf("%s from pods with %s", strings.Join(f.Pods, ", "), f.Clients)
}

func (*ClientPartition) Terminates(corev1.Pod) bool { return false }

// Inject partitions the pods from the clients' current addresses.
func (f *ClientPartition) Inject(ctx context.Context) (Injected, error) {
	list, err := f.Env.Client.CoreV1().Pods("").List(ctx, metav1.ListOptions{LabelSelector: f.Clients})
	if err != nil {
		return nil, fmt.Errorf("listing client pods (%s): %w", f.Clients, err)
	}
	addresses := clientAddresses(list.Items, f.Env.Namespace, f.Pods)
	if len(addresses) == 0 || len(f.Pods) == 0 {
		return nil, fmt.Errorf("%w: none of the %d pods with %s is running with its own IP address, "+
			"so there is no client to partition from the %d Vault pods",
			ErrUnavailable, len(list.Items), f.Clients, len(f.Pods))
	}
	return asInjected(f.Env.isolate(ctx, "clients", f.Pods, addresses, f.Duration))
}

// clientAddresses returns the addresses of the running pods. It excludes the Vault pods, and host network pods, whose
// address is also the source of the kubelet's probes.
func clientAddresses(pods []corev1.Pod, namespace string, vault []string) []string {
	var addresses []string
	for _, p := range pods {
		ours := p.Namespace == namespace && slices.Contains(vault, p.Name)
		if ours || p.Spec.HostNetwork || p.Status.Phase != corev1.PodRunning {
			continue
		}
		for _, ip := range p.Status.PodIPs {
			addresses = append(addresses, ip.IP)
		}
	}
	slices.Sort(addresses)
	return slices.Compact(addresses)
}
