package probe

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/probe/internal/faultproxy"
)

type (
	// ProxyMode is how a [FaultProxy] treats its application.
	ProxyMode = faultproxy.Mode
	// ProxyCounts counts the traffic that the application has sent to a [FaultProxy].
	ProxyCounts = faultproxy.Counts
)

// The modes of a [FaultProxy].
const (
	ProxyForwards     = faultproxy.Forward
	ProxyRefuses      = faultproxy.Refuse
	ProxySealed       = faultproxy.Sealed
	ProxyRateLimits   = faultproxy.RateLimited
	ProxyLimitsLogins = faultproxy.LoginsLimited
)

// faultProxyCommand is the prober's subcommand, and the name of its pods.
const faultProxyCommand = "fault-proxy"

// FaultProxyOptions configure a [FaultProxy].
type FaultProxyOptions struct {
	// Namespace must exist. Image and Placement are as in [Options].
	Namespace, Image string
	Placement        kube.Placement
	// Upstream is Vault's HOST:PORT. The proxy listens on the same port.
	Upstream string
	// Cert and Key are the PEM key pair for the proxy's own responses. They are empty if Vault does not use TLS.
	Cert, Key []byte
}

// FaultProxy is a pod that forwards one application's connections to Vault, or fails them as Vault does. It runs until
// its namespace is deleted.
type FaultProxy struct {
	// IP is the address of the pod.
	IP   string
	link *link
}

// FaultProxyLabels returns the labels of the pod of a [FaultProxy].
func FaultProxyLabels() map[string]string {
	return map[string]string{kube.ManagedByLabel: kube.ManagedBy, labelName: faultProxyCommand, labelClient: "vault"}
}

// StartFaultProxy runs a proxy, and waits until it listens. On error it deletes the pod.
func StartFaultProxy(
	ctx context.Context, config *rest.Config, client kubernetes.Interface, o FaultProxyOptions,
) (*FaultProxy, error) {
	_, port, err := net.SplitHostPort(o.Upstream)
	if err != nil {
		return nil, fmt.Errorf("reading Vault's address: %w", err)
	}
	opts, err := Options{Namespace: o.Namespace, Image: o.Image, Placement: o.Placement}.forCluster(ctx, config, client)
	if err != nil {
		return nil, err
	}
	pod, err := startPod(ctx, client, opts, faultProxyManifest(opts, port))
	if err != nil {
		return nil, err
	}
	p, err := connectFaultProxy(ctx, client, opts, pod)
	if err == nil {
		err = p.send(ctx, faultproxy.PathConfig,
			faultproxy.Config{Listen: ":" + port, Upstream: o.Upstream, Cert: o.Cert, Key: o.Key}, nil)
	}
	if err != nil {
		p.Close()
		return nil, errors.Join(err, deletePod(ctx, client, o.Namespace, pod))
	}
	return p, nil
}

func faultProxyManifest(opts Options, port string) *corev1.Pod {
	opts.args = []string{faultProxyCommand}
	pod := podManifest(opts)
	pod.GenerateName, pod.Labels = faultProxyCommand+"-", FaultProxyLabels()
	pod.Spec.Containers[0].Resources.Requests = corev1.ResourceList{
		corev1.ResourceCPU: resource.MustParse("50m"), corev1.ResourceMemory: resource.MustParse("16Mi"),
	}
	number, _ := strconv.Atoi(port) // the proxy rejects an invalid one
	if number < 1024 {              // the restricted Pod Security level permits this setting
		pod.Spec.SecurityContext.Sysctls = []corev1.Sysctl{{Name: "net.ipv4.ip_unprivileged_port_start", Value: port}}
	}
	return pod
}

func connectFaultProxy(ctx context.Context, client kubernetes.Interface, opts Options, name string) (*FaultProxy, error) {
	pod, err := client.CoreV1().Pods(opts.Namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("reading the address of pod %s: %w", name, err)
	}
	link, err := forward(opts.cluster, client, opts.Namespace, name)
	if err != nil {
		return nil, err
	}
	return &FaultProxy{IP: pod.Status.PodIP, link: link}, nil
}

// Set changes the mode, and returns the counts up to that change. Pass the current mode to read only the counts.
func (p *FaultProxy) Set(ctx context.Context, mode ProxyMode) (counts ProxyCounts, err error) {
	err = p.send(ctx, faultproxy.PathMode, mode, &counts)
	return counts, err
}

func (p *FaultProxy) send(ctx context.Context, path string, in, out any) error {
	rejected := func(err error) bool { return errors.Is(err, errRejected) }
	retry := kube.Retry{Interval: retryEvery, Timeout: 30 * time.Second, Permanent: rejected}
	return retry.Do(ctx, func(ctx context.Context) error { return p.link.send(ctx, http.MethodPut, path, in, out) })
}

// Close closes the port-forward to the pod. p may be nil.
func (p *FaultProxy) Close() {
	if p != nil {
		p.link.close()
	}
}
