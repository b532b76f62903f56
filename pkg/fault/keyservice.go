package fault

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// KeyServiceOutage restarts Vault in a pod that cannot reach its seal's key service. The key service
// itself keeps running, because it may have other clients.
type KeyServiceOutage struct {
	Env *Env
	Pod string
	// Standbys also lose the key service, and keep running. Set them if Pod is active, so that one must take over.
	Standbys []string
	// Host names the key service, and Addresses are its IP addresses.
	Host      string
	Addresses []string
	// Duration is the time after which the outage ends automatically, in whole seconds.
	Duration time.Duration
}

// Kind returns "key-service-outage", or "key-service-failover" if Standbys is set.
func (f *KeyServiceOutage) Kind() string {
	if len(f.Standbys) > 0 {
		return "key-service-failover"
	}
	return "key-service-outage"
}

// Target returns the pod name and the key service's host.
func (f *KeyServiceOutage) Target() string { return f.Pod + " from " + f.Host }

func (f *KeyServiceOutage) Terminates(p corev1.Pod) bool { return p.Name == f.Pod }
func (*KeyServiceOutage) Obstacles() Obstacle            { return NoUnseal }

// Inject blocks the key service, then restarts Vault's container. It keeps the pod, because a new pod
// would have a new network namespace and could reach the key service.
func (f *KeyServiceOutage) Inject(ctx context.Context) (Injected, error) {
	if len(f.Addresses) == 0 { // which would cut the pod off from everything
		return nil, fmt.Errorf("%w: the key service %s has no address", ErrUnavailable, f.Host)
	}
	pods := append([]string{f.Pod}, f.Standbys...)
	partition, err := f.Env.isolate(ctx, "key-service", pods, f.Addresses, f.Duration)
	if err != nil {
		return nil, err
	}
	restart, err := (&ProcessEnd{Env: f.Env, Pod: f.Pod}).Inject(ctx)
	if err != nil {
		return nil, errors.Join(err, partition.Recover(context.WithoutCancel(ctx)))
	}
	return &keyServiceOut{partition: partition, restart: restart}, nil
}

type keyServiceOut struct{ partition, restart Injected }

// Patience covers the kubelet's back-off, and Vault's first attempts to connect.
func (*keyServiceOut) Patience() time.Duration { return restartTimeout + witnessTimeout }

// Witness waits for a new container, and then for dropped packets: the new Vault tries to reach the key service.
func (k *keyServiceOut) Witness(ctx context.Context) (Witness, error) {
	restarted, err := k.restart.Witness(ctx)
	if err != nil {
		return Witness{}, err
	}
	dropped, err := k.partition.Witness(ctx)
	if err != nil {
		return Witness{}, err
	}
	return Witness{Evidence: restarted.Evidence + "; " + dropped.Evidence, At: dropped.At}, nil
}

// Recover reconnects the pod.
func (k *keyServiceOut) Recover(ctx context.Context) error {
	return errors.Join(k.partition.Recover(ctx), k.restart.Recover(ctx))
}
