package quorum

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
	"github.com/vaultproof/vaultproof/bootstrap/kube"
	"github.com/vaultproof/vaultproof/bootstrap/vault"
)

const (
	// claimPrefix precedes a pod's name in the name of its PVC.
	claimPrefix = "data-"
	// watchEvery exceeds the time that a single voter takes to elect itself.
	watchEvery = 5 * time.Second
)

// Observer gathers the facts. It changes nothing.
type Observer struct {
	Pod   string
	Vault *vault.Client
	Peers map[string]*vault.Client // by pod, without this one
	Kube  *kube.Client             // nil without the Kubernetes API

	lost atomic.Pointer[[]string]
}

func (o *Observer) observe(ctx context.Context) (f Facts) {
	f.Active, f.Unfit = o.Vault.Active(ctx) // fails unless Vault is unsealed
	if !f.Active && f.Unfit == nil {
		f.Peers = o.peers(ctx)
	}
	return f
}

func (o *Observer) peers(ctx context.Context) (all []Peer) {
	for _, pod := range slices.Sorted(maps.Keys(o.Peers)) {
		all = append(all, o.peer(ctx, pod))
	}
	return all
}

func (o *Observer) peer(ctx context.Context, pod string) Peer {
	initialized, node, silence := o.Peers[pod].InitStatus(ctx)
	switch {
	case silence == nil && initialized:
		return Peer{Pod: pod, Node: node, Volume: InUse}
	case silence == nil:
		return Peer{Pod: pod, Node: node, Volume: Replaced}
	}
	err := o.proveDeleted(ctx, pod)
	if err != nil {
		return Peer{Pod: pod, Err: fmt.Errorf("%w; %w", silence, err)}
	}
	return Peer{Pod: pod, Volume: Deleted}
}

// proveDeleted returns nil if Kubernetes shows that a pod has no volume and is not running. The StatefulSet recreates a
// deleted PVC, which stays unbound while no node can run the pod.
func (o *Observer) proveDeleted(ctx context.Context, pod string) error {
	if o.Kube == nil {
		return kube.ErrAbsent
	}
	bound, err := o.Kube.ClaimHasVolume(ctx, claimPrefix+pod)
	if err != nil {
		return err
	}
	if bound {
		return fmt.Errorf("PVC %s has a volume", claimPrefix+pod)
	}
	address, err := o.Kube.Address(ctx, pod)
	if err != nil && !errors.Is(err, kube.ErrNotFound) {
		return err
	}
	if address.IsValid() {
		return errors.New("the pod still has an IP address")
	}
	// An absent PVC proves nothing if the PVCs have other names.
	bound, err = o.Kube.ClaimHasVolume(ctx, claimPrefix+o.Pod)
	if err == nil && !bound {
		return fmt.Errorf("this pod's volume is not PVC %s", claimPrefix+o.Pod)
	}
	return err
}

// Watch updates LostPeers until ctx is done. It requires two observations in a row, because a new or restored Vault is
// also briefly a standby with empty peers.
func (o *Observer) Watch(ctx context.Context) {
	for before := false; ctx.Err() == nil; {
		delay.Sleep(ctx, watchEvery)
		f := o.observe(ctx)
		pods := f.Pods()
		lost := Decide(f, pods) == nil
		if !lost || !before {
			pods = nil
		}
		o.lost.Store(&pods)
		before = lost
	}
}

// LostPeers returns the other pods if the quorum is lost and can be recovered from this pod.
func (o *Observer) LostPeers() []string {
	pods := o.lost.Load()
	if pods == nil {
		return nil
	}
	return *pods
}
