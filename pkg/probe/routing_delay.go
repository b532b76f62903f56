package probe

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

const (
	delayPort = 8080
	// delayLabel is the label by which the test Service selects the pod.
	delayLabel = "vaultproof.dev/routed"
	// longestDelay is how long one change of the Service may take before the measurement fails.
	longestDelay = 35 * time.Second
	// delayChanges is the number of consecutive changes. Before Kubernetes 1.34, kube-proxy applies the first two at once.
	delayChanges = 4
)

// RoutingDelay measures how long the cluster takes to apply a change of a Service that closely follows another, as in
// a failover. It does not involve Vault: a prober pod connects to itself through a temporary Service. Of the options, it
// uses those that place the pod.
func RoutingDelay(ctx context.Context, config *rest.Config, opts Options) (_ time.Duration, err error) {
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return 0, fmt.Errorf("creating a Kubernetes client: %w", err)
	}
	if opts, err = opts.withDefaults().forCluster(ctx, config, client); err != nil {
		return 0, err
	}
	opts.Labels, opts.args = map[string]string{delayLabel: "true"}, []string{"serve", "-tcp", strconv.Itoa(delayPort)}
	name, err := runPod(ctx, client, opts)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, deletePod(ctx, client, opts.Namespace, name)) }()
	program := "/proc/1/exe" // the entry point of the image, whatever its path
	if opts.Image == "" {
		program = streamDir + "/prober"
	}
	return delayOf(ctx, client, opts, name, func(ctx context.Context, args ...string) (string, error) {
		return kube.Command{
			Namespace: opts.Namespace, Pod: name, Container: container, Args: append([]string{program}, args...),
		}.Output(ctx, config, client)
	})
}

// delayOf alternately adds a running pod to a Service and removes it. prober runs a command of the prober in that pod.
func delayOf(
	ctx context.Context, client kubernetes.Interface, opts Options, name string,
	prober func(context.Context, ...string) (string, error),
) (time.Duration, error) {
	pod, err := client.CoreV1().Pods(opts.Namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return 0, fmt.Errorf("reading pod %s/%s: %w", opts.Namespace, name, err)
	}
	services := client.CoreV1().Services(opts.Namespace)
	service, err := services.Create(ctx, &corev1.Service{
		Name: name, Labels: map[string]string{kube.ManagedByLabel: kube.ManagedBy, labelRun: opts.RunID},
		// Kubernetes deletes the Service with the pod, also if this run is killed.
		OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "Pod", Name: name, UID: pod.UID}},
		Spec: corev1.ServiceSpec{
			Selector: map[string]string{labelRun: opts.RunID, delayLabel: "true"}, PublishNotReadyAddresses: true,
			Ports: []corev1.ServicePort{{Port: delayPort}},
		},
	}, metav1.CreateOptions{})
	if err != nil {
		return 0, fmt.Errorf("creating a test Service: %w", err)
	}
	var delays []time.Duration
	for n := range delayChanges {
		selected := n%2 == 0
		if n > 0 {
			patch := fmt.Appendf(nil, `{"spec":{"selector":{%q:"%t"}}}`, delayLabel, selected)
			if _, err := services.Patch(ctx, name, types.MergePatchType, patch, metav1.PatchOptions{}); err != nil {
				return 0, fmt.Errorf("changing the test Service: %w", err)
			}
		}
		delay, err := awaitRoute(ctx, prober, net.JoinHostPort(service.Spec.ClusterIP, strconv.Itoa(delayPort)), selected)
		if err != nil {
			return 0, err
		}
		delays = append(delays, delay)
	}
	// One slow change may be due to a busy node, which is no property of the platform.
	return slices.Min(delays[delayChanges-2:]), nil
}

// awaitRoute returns how long it takes until connections to address succeed, or fail if open is false.
func awaitRoute(ctx context.Context, prober func(context.Context, ...string) (string, error), address string, open bool) (time.Duration, error) {
	want, problem := "shut=", "still routed to a pod that it had not selected"
	if open {
		want, problem = "open=", "did not route to a pod that it had selected"
	}
	// A connection that hangs counts toward the delay, so its timeout is short.
	out, err := prober(ctx, "matrix", "-timeout", "500ms", "-patience", longestDelay.String(), want+address)
	if err != nil {
		return 0, err
	}
	results, err := ParseConnections(out)
	if err != nil {
		return 0, err
	}
	if results[0].Open != open {
		return 0, fmt.Errorf("the test Service %s for %s", problem, longestDelay)
	}
	return time.Duration(results[0].Millis) * time.Millisecond, nil
}
