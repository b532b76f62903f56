package quorum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/kube"
)

// claimPrefix precedes a pod's name in the name of its PVC.
const claimPrefix = "data-"

// electionTime is ample for the only voter to elect itself. Until then, a new, restored or restarted Vault without
// other members is also a standby with empty peers.
const electionTime = 5 * time.Second

// Observer gathers the facts.
type Observer struct {
	Pod          string
	Vault        *vault.Client
	Peers        map[string]*vault.Client // by pod, without this one
	Kube         *kube.Client             // nil without the Kubernetes API
	Control      control.Dir
	lost         atomic.Value
	standbySince time.Time
}

func (o *Observer) observe(ctx context.Context) (f Facts) {
	f.Active, f.Unfit = o.Vault.Active(ctx) // fails unless Vault is unsealed
	f.Recovering = o.Control.State().Recovering
	if f.Active || f.Unfit != nil {
		o.standbySince = time.Time{}
		return f
	}
	o.standbySince = cmp.Or(o.standbySince, time.Now())
	f.Electing = time.Since(o.standbySince) < electionTime
	f.Peers = o.peers(ctx)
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
	if err != nil || bound {
		return cmp.Or(err, fmt.Errorf("PVC %s has a volume", claimPrefix+pod))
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

// Watch updates LostPeers until ctx is done. It also ends a recovery, so that a later loss permits another.
func (o *Observer) Watch(ctx context.Context) {
	for ctx.Err() == nil {
		delay.Sleep(ctx, electionTime)
		f, pods := o.observe(ctx), ""
		err := Decide(f, f.pods())
		if err == nil {
			pods = strings.Join(f.pods(), ",")
		} else if f.Recovering && errors.Is(err, ErrNotLost) {
			_ = o.Control.Update(func(s *control.State) { s.Recovering = false }) // repeated after a failure
		}
		o.lost.Store(pods)
	}
}

// LostPeers returns the other pods, separated by commas, if the quorum is lost and can be recovered from this pod.
func (o *Observer) LostPeers() string {
	pods, _ := o.lost.Load().(string)
	return pods
}
