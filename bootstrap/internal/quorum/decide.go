package quorum

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// The reasons for a refusal.
var (
	ErrNotLost   = errors.New("the quorum is not lost")
	ErrUnproven  = errors.New("cannot prove that the other volumes are gone")
	ErrSurvivor  = errors.New("this pod cannot be the survivor")
	ErrEmpty     = errors.New("its volume is empty")
	ErrNoConsent = errors.New("--lost-pods must name exactly the other pods")
)

// The reasons to wait for this pod's Vault.
var (
	errRecovering = errors.New("an earlier recovery is under way")
	errElecting   = errors.New("Vault may still elect itself")
)

// Volume is the evidence about another pod's volume.
type Volume int

// Only Replaced and Deleted are proof.
const (
	Unknown  Volume = iota
	InUse           // its Vault has data, or has begun to join
	Replaced        // its Vault responds and is empty
	Deleted         // its PVC has no volume, and the pod is not running
)

// Peer is another pod.
type Peer struct {
	Pod    string
	Volume Volume
	Node   string // the Raft node ID in its response
	Err    error  // why the volume is Unknown
}

func (p Peer) inUse() bool { return p.Volume == InUse }

// Facts is the input of Decide.
type Facts struct {
	Active     bool   // this pod's Vault is the leader
	Recovering bool   // it has started as the only voter
	Electing   bool   // it has not been a standby for electionTime
	Unfit      error  // why this pod is not known to have usable data
	Peers      []Peer // sorted by name
}

func (f Facts) pods() (names []string) {
	for _, peer := range f.Peers {
		names = append(names, peer.Pod)
	}
	return names
}

// Decide returns nil if this pod may become the only voter. consent lists the pods that the operator declares lost.
func Decide(f Facts, consent []string) error {
	switch {
	case f.Active:
		return fmt.Errorf("%w: this Vault is active. If an earlier recovery was interrupted, it has completed", ErrNotLost)
	case f.Recovering && !slices.ContainsFunc(f.Peers, Peer.inUse):
		return errRecovering
	case f.Unfit != nil:
		return fmt.Errorf("%w: %w. Run the command in the pod that has the data, once its Vault is unsealed; see /status",
			ErrSurvivor, f.Unfit)
	case len(f.Peers) == 0:
		return fmt.Errorf("%w: --peers lists no other pod", ErrUnproven)
	}
	err := proveGone(f.Peers)
	switch {
	case err != nil:
		return err
	case !slices.Equal(slices.Sorted(slices.Values(consent)), f.pods()):
		return fmt.Errorf("%w: pass --lost-pods %s to accept the loss of any writes that only they had",
			ErrNoConsent, strings.Join(f.pods(), ","))
	case f.Electing:
		return errElecting
	}
	return nil
}

func proveGone(peers []Peer) error {
	i := slices.IndexFunc(peers, Peer.inUse)
	if i >= 0 {
		return fmt.Errorf("%w: %s has data or has begun to join, and two pods can elect a leader. If it has a new "+
			"volume and its join hangs, delete only the pod, and run the command again", ErrNotLost, peers[i].Pod)
	}
	responded := map[string]string{}
	for _, peer := range peers {
		if peer.Volume != Replaced && peer.Volume != Deleted {
			return fmt.Errorf("%w: %s does not respond, and may still have its data (%v). Restore the connection or, only "+
				"if its volume is permanently lost, delete its PVC and then the pod", ErrUnproven, peer.Pod, peer.Err)
		}
		// All pods have the same certificate, and a cached address may belong to another pod by now.
		other, repeated := responded[peer.Node]
		if repeated && peer.Node != "" {
			return fmt.Errorf("%w: the names of both %s and %s lead to %s. Wait until DNS caches have expired",
				ErrUnproven, other, peer.Pod, peer.Node)
		}
		responded[peer.Node] = peer.Pod
	}
	return nil
}
