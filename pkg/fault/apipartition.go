package fault

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	ctrl "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// The API server's own Service, by Kubernetes' convention.
const (
	apiNamespace = "default"
	apiService   = "kubernetes"
)

// applyTimeout is how long Chaos Mesh may take to apply a fault. For a partition it starts about 30 processes per pod,
// one pod after another, which took over 20 s on two busy cores.
var applyTimeout = 45 * time.Second

// APIPartition blocks traffic in both directions between pods and the API server. Traffic to and from
// their nodes, other pods and the key store is not affected.
type APIPartition struct {
	Env  *Env
	Pods []string
	// Duration is the time after which the partition ends automatically, in whole seconds.
	Duration time.Duration
}

// Kind returns "api-partition".
func (f *APIPartition) Kind() string { return "api-partition" }

// Target returns the pod names.
func (f *APIPartition) Target() string { return strings.Join(f.Pods, ", ") }

func (*APIPartition) Terminates(corev1.Pod) bool { return false }

// Obstacles includes NoUnseal, because an unsealer may find pods or keys through the API server.
func (*APIPartition) Obstacles() Obstacle { return NoLabelUpdates | NoUnseal }

// Inject creates a NetworkChaos for the API server's addresses. It waits until Chaos Mesh reports that the
// partition is applied to every pod, because later steps may depend on it.
func (f *APIPartition) Inject(ctx context.Context) (Injected, error) {
	if len(f.Pods) == 0 {
		return nil, fmt.Errorf("%w: there is no pod to partition from the API server", ErrUnavailable)
	}
	addresses, err := f.Env.APIServerAddresses(ctx)
	if err != nil {
		return nil, err
	}
	return asInjected(f.Env.isolate(ctx, "api", f.Pods, addresses, f.Duration))
}

// APIServerAddresses returns the addresses at which pods reach the API server: the Service address, which
// a pod's packet filter sees before kube-proxy rewrites it, and the Service's endpoints.
func (e *Env) APIServerAddresses(ctx context.Context) ([]string, error) {
	service, err := e.Client.CoreV1().Services(apiNamespace).Get(ctx, apiService, metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("reading the API server's Service %s/%s: %w", apiNamespace, apiService, err)
	}
	addresses, err := e.serviceAddresses(ctx, *service)
	if err == nil && len(addresses) == 0 {
		err = fmt.Errorf("%w: Service %s/%s has no address for the API server", ErrUnavailable, apiNamespace, apiService)
	}
	return addresses, err
}

// serviceAddresses returns the sorted addresses of Services and of their endpoints.
func (e *Env) serviceAddresses(ctx context.Context, services ...corev1.Service) (addresses []string, _ error) {
	for _, s := range services {
		endpointSlices, err := kube.EndpointSlices(ctx, e.Client, s.Namespace, s.Name)
		if err != nil {
			return nil, err
		}
		addresses = append(addresses, s.Spec.ClusterIPs...)
		for _, slice := range endpointSlices {
			for _, e := range slice.Endpoints {
				addresses = append(addresses, e.Addresses...)
			}
		}
	}
	slices.Sort(addresses)
	return slices.DeleteFunc(slices.Compact(addresses), func(a string) bool { return a == corev1.ClusterIPNone }), nil
}

// victims reads the pods and checks that Chaos Mesh can partition them.
func (e *Env) victims(ctx context.Context, names []string) ([]*corev1.Pod, error) {
	var victims []*corev1.Pod
	for _, name := range names {
		pod, err := e.readPod(ctx, name, "before partitioning it")
		if err != nil {
			return nil, err
		}
		if pod.Spec.HostNetwork {
			return nil, fmt.Errorf("%w: pod %s uses the host network, so a partition would affect its entire node", ErrUnavailable, name)
		}
		if err := onlyIPv4(pod); err != nil {
			return nil, err
		}
		if err := e.canPartition(ctx, pod.Spec.NodeName); err != nil {
			return nil, err
		}
		victims = append(victims, pod)
	}
	return victims, nil
}

// onlyIPv4 checks that a partition can isolate the pod. Chaos Mesh (up to 2.8) matches only a pod's first address, and
// only IPv4. A pod with an IPv6 address would stay connected, and a healthy Vault would appear to have two active pods.
func onlyIPv4(pod *corev1.Pod) error {
	for _, ip := range pod.Status.PodIPs {
		if address, err := netip.ParseAddr(ip.IP); err == nil && address.Is6() {
			return fmt.Errorf("%w: pod %s has the IPv6 address %s, and Chaos Mesh drops only IPv4 packets, "+
				"so the partition would be incomplete", ErrUnavailable, pod.Name, address)
		}
	}
	return nil
}

// awaitApplied waits until Chaos Mesh reports that the fault is injected everywhere. That is not a witness, only the signal
// to start looking for one.
func (o *chaosObject) awaitApplied(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, applyTimeout)
	defer cancel()
	err := wait.PollUntilContextCancel(ctx, pollEvery, true, func(ctx context.Context) (bool, error) {
		if err := o.env.Chaos.Get(ctx, ctrl.ObjectKeyFromObject(o.object), o.object); err != nil {
			return false, nil // retry until the deadline
		}
		inner, ok := o.object.(v1alpha1.InnerObject)
		return ok && inEffect(inner.GetStatus()), nil
	})
	if err != nil {
		return fmt.Errorf("waiting for Chaos Mesh to apply %s: %w%s", o.ref, err, o.diagnostics(ctx))
	}
	return nil
}

// inEffect reports whether a chaos object has the condition AllInjected.
func inEffect(status *v1alpha1.ChaosStatus) bool {
	return slices.ContainsFunc(status.Conditions, func(c v1alpha1.ChaosCondition) bool {
		return c.Type == v1alpha1.ConditionAllInjected && c.Status == corev1.ConditionTrue
	})
}
