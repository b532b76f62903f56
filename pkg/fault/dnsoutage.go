package fault

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// By Kubernetes convention, the cluster DNS Service has this label regardless of its implementation.
const (
	dnsNamespace = "kube-system"
	dnsLabel     = "k8s-app=kube-dns"
)

// DNSOutage blocks traffic in both directions between pods and the cluster DNS. Names that are already
// resolved and existing connections keep working.
type DNSOutage struct {
	Env  *Env
	Pods []string
	// Duration is the time after which the outage ends automatically, in whole seconds.
	Duration time.Duration
}

// Kind returns "dns-outage".
func (f *DNSOutage) Kind() string { return "dns-outage" }

// Target returns the pod names.
func (f *DNSOutage) Target() string { return strings.Join(f.Pods, ", ") }

func (*DNSOutage) Terminates(corev1.Pod) bool { return false }
func (*DNSOutage) Obstacles() Obstacle        { return NoUnseal }

// Inject partitions the pods from the addresses of the cluster DNS.
func (f *DNSOutage) Inject(ctx context.Context) (Injected, error) {
	if len(f.Pods) == 0 {
		return nil, fmt.Errorf("%w: there is no pod to partition from DNS", ErrUnavailable)
	}
	addresses, err := f.Env.dnsAddresses(ctx)
	if err != nil {
		return nil, err
	}
	if err := f.checkResolver(ctx); err != nil {
		return nil, err
	}
	partition, err := f.Env.isolate(ctx, "dns", f.Pods, addresses, f.Duration)
	if err != nil {
		return nil, err
	}
	return &withoutDNS{partitioned: partition}, nil
}

// resolver is the program in Vault's container that looks names up.
const resolver = "nslookup"

// checkResolver checks that the first pod has the resolver program. Without lookups, no packets are dropped and there
// is no witness.
func (f *DNSOutage) checkResolver(ctx context.Context) error {
	where, err := f.Env.findContainer(ctx, f.Pods[0])
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	if _, err := where.execInside(ctx, resolver, "-version"); err != nil && strings.Contains(err.Error(), "executable file not found") {
		return fmt.Errorf("%w: container %s of pod %s has no %s, which is required to verify that DNS packets are dropped",
			ErrUnavailable, f.Env.Container, f.Pods[0], resolver)
	}
	return nil
}

// dnsAddresses returns the DNS Service's addresses, which a pod's packet filter sees, and its endpoints.
func (e *Env) dnsAddresses(ctx context.Context) ([]string, error) {
	services, err := e.Client.CoreV1().Services(dnsNamespace).List(ctx, metav1.ListOptions{LabelSelector: dnsLabel})
	if err != nil {
		return nil, fmt.Errorf("listing the cluster DNS Services: %w", err)
	}
	addresses, err := e.serviceAddresses(ctx, services.Items...)
	if err == nil && len(addresses) == 0 {
		err = fmt.Errorf("%w: no Service with %s in namespace %s has an address for the cluster DNS",
			ErrUnavailable, dnsLabel, dnsNamespace)
	}
	return addresses, err
}

type withoutDNS struct{ *partitioned }

// Witness waits for dropped packets, as for any partition. A Vault with established connections sends no DNS queries,
// so Witness runs lookups in one of the pods meanwhile.
func (w *withoutDNS) Witness(ctx context.Context) (Witness, error) {
	ctx, cancel := context.WithCancel(ctx)
	var lookups sync.WaitGroup
	lookups.Go(func() { w.sendLookups(ctx) })
	defer lookups.Wait()
	defer cancel()
	return w.partitioned.Witness(ctx)
}

// lookupTimeout bounds one lookup, which is expected to fail.
const lookupTimeout = 2 * time.Second

func (w *withoutDNS) sendLookups(ctx context.Context) {
	for ctx.Err() == nil {
		where, err := w.env.findContainer(ctx, w.victims[0].Name)
		lookupCtx, cancel := context.WithTimeout(ctx, lookupTimeout)
		if err == nil {
			_, _ = where.execInside(lookupCtx, resolver, apiService+"."+apiNamespace) // only the drop counters matter
		}
		<-lookupCtx.Done()
		cancel()
	}
}
