package vaultcopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/suites/internal/errortext"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/isolation"
)

const (
	// listener is the pod that simulates a database, which a copy must not reach.
	listener = "listener"
	// isolationTimeout is the time allowed for the network to enforce a NetworkPolicy or to route to a new pod.
	isolationTimeout = 45 * time.Second
	// controlTimeout is how long the control may take to reach an address outside the namespace.
	controlTimeout = 15 * time.Second
	// concurrentProbeMemory is the lowest memory limit of a container that runs several probes at once.
	concurrentProbeMemory = 512 << 20
	// podStartTimeout is the time allowed for a pod to start, including the image pull.
	podStartTimeout = 5 * time.Minute
)

// ErrOpen means that the network isolation of a copy could not be confirmed.
var ErrOpen = errors.New("cannot confirm that the copy is isolated from the network, so nothing was restored")

func (p *copyNamespace) namespacePods() isolation.Pods {
	return isolation.Pods{Config: p.t.Config, Client: p.t.Client, Namespace: p.name, NetworkTimeout: isolationTimeout}
}

// output runs a command in a pod of the rehearsal.
func (p *copyNamespace) output(ctx context.Context, pod *corev1.Pod, args ...string) (string, error) {
	text, err := kube.Command{Namespace: p.name, Pod: pod.Name, Container: pod.Spec.Containers[0].Name, Args: args}.Output(ctx, p.t.Config, p.t.Client)
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrCluster, err)
	}
	return text, nil
}

// await waits until all pods of a Job are running or have exited.
func (p *copyNamespace) await(ctx context.Context, job string, want int) ([]corev1.Pod, error) {
	pods, err := p.namespacePods().Await(ctx, job, want, podStartTimeout)
	if err != nil && !errors.Is(err, isolation.ErrNoImage) {
		return nil, fmt.Errorf("%w: the pods of %s did not start: %w", ErrCluster, job, err)
	}
	return pods, err
}

// witness verifies that the pods of a copy reach each other (a single pod reaches its own address), which shows that
// the probe works, and that they reach neither the listener, the API server nor the external address in the target
// file. A copy with access to a key service has reached it, because Vault does not start otherwise.
func (p *copyNamespace) witness(ctx context.Context, c *copies) error {
	control, err := p.await(ctx, cleanupPod, 1)
	if err != nil {
		return err
	}
	listening, err := p.await(ctx, listener, 1)
	if err != nil {
		return err
	}
	trial := isolation.Trial{Pods: p.namespacePods(), Control: &control[0], Listener: &listening[0]}
	probe := func(ctx context.Context) error {
		forbidden, err := p.forbidden(ctx, trial)
		if err != nil {
			return err
		}
		group, ctx := errgroup.WithContext(ctx)
		for i := range c.pods {
			group.Go(func() error {
				if err := trial.Become(ctx, &c.pods[i], c.address(&c.pods[(i+1)%len(c.pods)]), true); err != nil {
					return err
				}
				return probeEgress(ctx, trial, &c.pods[i], forbidden)
			})
		}
		return group.Wait()
	}
	for _, step := range []func(context.Context) error{c.checkPolicies, func(ctx context.Context) error { return trial.Try(ctx, probe) }, c.checkPolicies} {
		if err := step(ctx); err != nil {
			return fmt.Errorf("%w: %w", ErrOpen, err)
		}
	}
	return nil
}

// endpoint is a HOST:PORT that a copy must not reach.
type endpoint struct{ name, address string }

// forbidden returns the endpoints outside the namespace, and records those that the control cannot reach either.
func (p *copyNamespace) forbidden(ctx context.Context, trial isolation.Trial) ([]endpoint, error) {
	// The kubelet sets these variables in every container, so no permission in namespace default is required.
	text, err := p.output(ctx, trial.Control, "sh", "-c", `echo "$KUBERNETES_SERVICE_HOST $KUBERNETES_SERVICE_PORT"`)
	if err != nil {
		return nil, err
	}
	host, port, _ := strings.Cut(strings.TrimSpace(text), " ")
	all := []endpoint{{"the Kubernetes API server", net.JoinHostPort(host, port)}}
	if p.t.Outside != "" {
		all = append(all, endpoint{"the outside address of the target file", p.t.Outside})
	}
	trial.NetworkTimeout = controlTimeout
	for _, e := range all {
		if err := trial.Connects(ctx, trial.Control, e.address, true); err != nil {
			p.unprobed[e.name] = "the control pod did not reach it either, so the probe proves nothing: " + errortext.Why(err)
		}
		if host, _, _ := net.SplitHostPort(e.address); net.ParseIP(host) == nil {
			p.unprobed[e.name] = "a copy has no DNS, so a probe of a host name proves little: specify an IP address"
		}
	}
	return all, nil
}

// probeEgress waits until a pod reaches neither the listener nor any of the endpoints.
func probeEgress(ctx context.Context, trial isolation.Trial, pod *corev1.Pod, forbidden []endpoint) error {
	// Each probe is a process in Vault's container, and takes seconds if its packets are dropped.
	var group errgroup.Group
	if limit := pod.Spec.Containers[0].Resources.Limits.Memory(); !limit.IsZero() && limit.Value() < concurrentProbeMemory {
		group.SetLimit(1)
	}
	failures := make([]error, 1+len(forbidden))
	group.Go(func() error {
		failures[0] = trial.Shut(ctx, pod)
		return nil
	})
	for i, e := range forbidden {
		group.Go(func() error {
			if err := trial.Connects(ctx, pod, e.address, false); err != nil {
				failures[1+i] = fmt.Errorf("probing %s: %w: check for cluster-wide network policies, and for a copy that runs on the node with that address", e.name, err)
			}
			return nil
		})
	}
	_ = group.Wait()
	return cmp.Or(failures...) // the listener explains the most common cause
}
