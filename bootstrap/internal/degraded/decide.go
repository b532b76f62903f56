package degraded

import (
	"cmp"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/status"
)

// Peers is the number of other pods. With fewer, stopping Vault would cost the quorum.
const Peers = 2

const (
	// confirmations is how many consecutive examinations must show a symptom. A Vault that applies nothing although its
	// disk is fast needs more, because the evidence against this pod is weaker.
	confirmations, stallConfirmations = 3, 8
	// ownBackoff is longer than the 10 s for which Vault declines leadership after a step-down.
	ownBackoff, peerBackoff = 15 * time.Second, 5 * time.Minute
	// leaseRestore is an allowance, because Vault has no API that shows whether it still restores leases.
	leaseRestore = time.Minute
)

// symptom and action are phrased for the log and /status.
type (
	symptom string
	action  string
)

const (
	slowCommits symptom = "Vault does not commit writes in time"
	unreachable symptom = "connections from other pods to Vault's client port fail"

	stay     action = "it stays active"
	stepDown action = "the sidecar requested a step-down"
	stop     action = "the sidecar stopped Vault"
)

// facts are the input of a decision.
type facts struct {
	status.Leadership
	now, activeSince time.Time
	examinations     []examination // consecutive, the newest last
}

// decision has a cause if Vault is degraded, and an obstacle if it stays active nevertheless.
type decision struct {
	action   action
	cause    symptom
	obstacle string
}

// decide implements the table in the package documentation.
func decide(f facts) decision {
	cause := f.diagnose()
	if cause == "" {
		return decision{action: stay}
	}
	relapsed := f.MovedAt.After(f.ServedAt)
	needed := Peers
	if relapsed && cause == unreachable {
		needed = 1
	}
	previous, newest := f.last(2)[0], f.last(2)[1]
	unfit := cmp.Or(newest.unfit(needed), previous.unfit(needed)) // a single test can be fast on a disk that is slow
	sinceServed, sinceTakeover := f.now.Sub(f.ServedAt), f.now.Sub(f.activeSince)
	peerMoved := func(r report) bool { return r.MovedAgo < min(peerBackoff, sinceServed) }
	switch {
	case f.now.Sub(f.MovedAt) < ownBackoff:
		return decision{stay, cause, "this pod has just given up leadership"}
	case slices.ContainsFunc(newest.peers, peerMoved):
		return decision{stay, cause, "a peer recently gave up leadership, and that did not help"}
	case cause == slowCommits && !relapsed && sinceTakeover < min(leaseRestore, sinceServed):
		return decision{stay, cause, "Vault has just become active, and may be restoring leases"}
	case unfit != "":
		return decision{stay, cause, unfit}
	case newest.hasSuccessor():
		return decision{stay, cause, "a peer already follows another leader"}
	case cause == unreachable:
		return decision{action: stepDown, cause: cause}
	}
	return decision{action: stop, cause: cause}
}

// diagnose returns an empty symptom unless Vault is degraded.
func (f facts) diagnose() symptom {
	stalled := func(e examination) bool { return e.late && e.leader.Applied == f.last(1)[0].leader.Applied }
	switch {
	case f.always(confirmations, func(e examination) bool { return e.late && e.slowDisk }), f.always(stallConfirmations, stalled):
		return slowCommits
	case f.always(confirmations, func(e examination) bool { return e.lostByAll(1) }):
		return unreachable
	}
	return ""
}

// always reports whether the last n examinations are all conclusive and match.
func (f facts) always(n int, matches func(examination) bool) bool {
	differs := func(e examination) bool { return !e.conclusive || !matches(e) }
	return len(f.examinations) >= n && !slices.ContainsFunc(f.last(n), differs)
}

func (f facts) last(n int) []examination { return f.examinations[len(f.examinations)-n:] }
