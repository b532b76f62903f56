package degraded

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
)

const (
	// slow is when a commit is late, a disk is slow, or a connection is lost. A client's write takes two commits or
	// more, and TCP repeats a lost SYN only after a second.
	slow = 500 * time.Millisecond
	// fast is well below slow, so that pods whose disks are about equally slow do not swap roles. It also separates a
	// Vault that waits for its disk from one that lacks the CPU time to report its role.
	fast = 200 * time.Millisecond
	// burst is the number of connections in a thorough test.
	burst = 12
)

// depth selects the tests of an examination.
type depth struct {
	blocks int
	// peers makes the peers test themselves and each other, and commit tests a commit.
	peers, commit bool
}

// One block could slip through a limit on writes per second.
var routine, thorough = depth{blocks: 1}, depth{blocks: 4, peers: true}

// examination is what one round of tests found.
type examination struct {
	began  time.Time
	leader vault.Leader // the local Vault's response before the tests
	// conclusive means that Vault promptly reported that it is active, and had no good reason to be slow.
	// Otherwise, doubt has the reason.
	conclusive     bool
	doubt          string
	thorough, late bool
	defect         control.Defect
	peers          []report // only of those that responded
}

// examine runs the tests concurrently.
func (w *Watcher) examine(ctx context.Context, d depth) examination {
	e := examination{began: time.Now(), thorough: d.peers}
	e.leader, _ = delay.Within(ctx, fast, w.Vault.Leader) // a Vault that does not respond does not count as active
	var tests sync.WaitGroup
	var untested error
	tests.Go(func() { e.peers = w.fetchReports(ctx, d.peers) })
	if d.commit && !w.TakesSnapshot() {
		tests.Go(func() { e.late, untested = w.commitsLate(ctx) })
	}
	timeout := slow
	if d == routine {
		timeout = fast
	}
	defect, err := w.Control.Examine(ctx, d.blocks, timeout)
	tests.Wait()
	if untested != nil && defect != "" {
		w.reportDegraded(decision{stay, symptom(defect), "the test of a commit needs a token: " + untested.Error()})
	}
	e.doubt = cmp.Or(
		when(w.Control.StopBegun(), "this pod is being stopped"),
		when(w.Control.Loading(), "Vault is still loading"),
		when(!e.leader.Self, fmt.Sprintf("Vault did not report within %s that it is active, so it may only lack CPU time", fast)),
		when(err != nil, fmt.Sprintf("the disk was not tested: %v", err)),
	)
	e.defect, e.conclusive = defect, e.doubt == ""
	return e
}

// commitsLate returns false if the key store fails. A stopped Vault might then stay sealed anyway.
func (w *Watcher) commitsLate(ctx context.Context) (late bool, err error) {
	bounded, cancel := context.WithTimeout(ctx, moveTimeout)
	defer cancel()
	err = w.withToken(bounded, w.Ring.Handover(), func(ctx context.Context, token []byte) error {
		late = errors.Is(w.Vault.RenewSelf(ctx, token), context.DeadlineExceeded)
		return nil
	})
	return late, err
}

// withToken reads a token from the key store, and makes a request that must not be slow.
func (w *Watcher) withToken(ctx context.Context, secret string, request func(context.Context, []byte) error) error {
	token, err := w.Ring.Get(ctx, secret)
	if err != nil {
		return err
	}
	defer clear(token)
	ctx, cancel := context.WithTimeout(ctx, slow)
	defer cancel()
	return request(ctx, token)
}

func (e examination) suspicious() bool {
	return e.defect != "" || e.late || slices.ContainsFunc(e.peers, func(r report) bool { return r.Lost > 0 })
}

// lostByAll reports whether each peer that responded lost at least n connections.
func (e examination) lostByAll(n int) bool {
	return len(e.peers) > 0 && !slices.ContainsFunc(e.peers, func(r report) bool { return r.Lost < n })
}

// hasSuccessor reports whether a peer names a leader other than this pod.
func (e examination) hasSuccessor() bool {
	return slices.ContainsFunc(e.peers, func(r report) bool { return r.Leader != "" && r.Leader != e.leader.Address })
}

// unfit returns a reason unless the needed number of peers could serve without this pod, and have stored an index.
func (e examination) unfit(needed int, index uint64) string {
	why := "the sidecar of a peer is unreachable"
	fit := 0
	for _, peer := range e.peers {
		switch {
		case !peer.Available:
			why = "Vault in " + peer.Pod + " is sealed, stopping or unresponsive"
		case !peer.FastDisk:
			why = "the data volume or the log of " + peer.Pod + " is not fast"
		case peer.Stored < index:
			why = "the Raft log of " + peer.Pod + " is behind"
		case needed == Peers && !peer.Connected:
			why = peer.Pod + " loses connections to the other peer"
		case needed == Peers && !peer.ReachesRaft:
			why = peer.Pod + " cannot reach the Raft port of the other peer, or its sidecar is of an earlier release"
		default:
			fit++
		}
	}
	if fit < needed {
		return why
	}
	return ""
}
