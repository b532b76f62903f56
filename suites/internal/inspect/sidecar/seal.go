package sidecar

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/fault/switches"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Seal is what the checks need to know about how the stack's pods are unsealed.
type Seal interface {
	// ReadsKeys reports whether a restarting pod needs the keys in the key store.
	ReadsKeys() bool
	// Watch is target.WatchSeal, except that a Vault which its sidecar keeps from starting counts as sealed.
	Watch(ctx context.Context, pod string, every time.Duration, done func(target.SealObservation) bool) ([]target.SealObservation, error)
	// Reopening returns the time that unsealing takes, beyond the sidecar's own work, after Vault was sealed on request.
	Reopening(ctx context.Context, node string) time.Duration
	// PrepareOutage returns the switch of the service that a restarting pod needs, given that of the key store. If that
	// service has a key, PrepareOutage rotates it, so that the pod's data needs an older version. It returns
	// ErrNoSwitch if the service cannot be made to fail.
	PrepareOutage(ctx context.Context, keyStore switches.Custody) (switches.Custody, error)
}

// ErrNoSwitch means that only a test server can be made to fail.
var ErrNoSwitch = errors.New("this key service does not support fault injection")

// SealOf returns the seal of a Vault that has the sidecar.
func SealOf(t *target.Target, traits target.Traits) Seal {
	if traits.AutoUnseal() {
		return cloudKMS{t}
	}
	return shamir{t}
}

type shamir struct{ *target.Target }

func (shamir) ReadsKeys() bool                                 { return true }
func (shamir) Reopening(context.Context, string) time.Duration { return 0 }

func (s shamir) Watch(
	ctx context.Context, pod string, every time.Duration, done func(target.SealObservation) bool,
) ([]target.SealObservation, error) {
	return s.WatchSeal(ctx, pod, every, done)
}

func (shamir) PrepareOutage(_ context.Context, keyStore switches.Custody) (switches.Custody, error) {
	return keyStore, nil
}

type cloudKMS struct{ *target.Target }

const (
	// vaultRestart covers the stop of a sealed Vault, the creation of its container, and its start.
	vaultRestart = 10 * time.Second
	// unknownBackoff is the kubelet's default backoff before a container's third restart.
	unknownBackoff = 20 * time.Second
)

func (cloudKMS) ReadsKeys() bool { return false }

// Reopening is the time for a restart, because such a Vault unseals itself only when it starts.
func (s cloudKMS) Reopening(ctx context.Context, node string) time.Duration {
	backoff, err := kube.RestartPause(ctx, s.Client, node)
	if err != nil {
		backoff = unknownBackoff
	}
	return vaultRestart + min(backoff, unknownBackoff)
}

func (s cloudKMS) Watch(
	ctx context.Context, pod string, every time.Duration, done func(target.SealObservation) bool,
) (observations []target.SealObservation, err error) {
	_, err = s.WatchSeal(ctx, pod, every, func(seen target.SealObservation) bool {
		if seen.Err != nil && AwaitsStart(ctx, s.Target, pod) {
			seen.Status, seen.Err = &api.SealStatusResponse{Initialized: true, Sealed: true}, nil
		}
		observations = append(observations, seen)
		return done(seen)
	})
	return observations, err
}

func (s cloudKMS) PrepareOutage(ctx context.Context, keyStore switches.Custody) (switches.Custody, error) {
	server, ok := keyStore.(switches.WithKeyService)
	if !ok {
		return nil, ErrNoSwitch
	}
	template, err := s.Template(ctx)
	if err != nil {
		return nil, err
	}
	key := podspec.LiteralVariable(kube.Container(template.Spec, s.SidecarContainer), "KMS_KEY")
	service := server.KeyService()
	if err := service.Rotate(ctx, key); err != nil {
		return nil, fmt.Errorf("rotating the key %q in the test server: %w", key, err)
	}
	return service, nil
}

// AwaitsStart reports whether a pod's sidecar states that it keeps Vault from starting.
func AwaitsStart(ctx context.Context, t *target.Target, pod string) bool {
	status, err := ReadPod(ctx, t, pod)
	return err == nil && status.AwaitsStart
}
