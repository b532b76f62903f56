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
	// confirmations is how many consecutive examinations must show a symptom.
	confirmations = 3
	// shortBackoff is longer than the 10 s for which Vault declines leadership after a step-down.
	shortBackoff, longBackoff = 12 * time.Second, 5 * time.Minute
	// maxMoves of any pods, each within streakPause of the last, suggest a cause that follows the leader. RES-17 causes five.
	maxMoves, streakPause = 6, 35 * time.Second
	// leaseRestore is an allowance, because Vault has no API that shows whether it still restores leases.
	leaseRestore = time.Minute
)

// symptom and action are phrased for the log and /status. A control.Defect is a symptom too.
type (
	symptom string
	action  string
)

const (
	lateCommits symptom = "Vault does not commit writes in time"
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
	// unprepared is empty if the checks of a move had passed before the newest examination began.
	unprepared string
}

// decision has a cause if Vault is degraded, and an obstacle if it stays active nevertheless.
type decision struct {
	action   action
	cause    symptom
	obstacle string
}

// decide implements the table in the package documentation.
func decide(f facts) decision {
	cause := f.diagnose(confirmations)
	if cause == "" {
		return decision{action: stay}
	}
	relapsed := f.MovedAt.After(f.ServedAt)
	move, needed := stop, Peers
	if cause == unreachable {
		move = stepDown
	}
	if relapsed && move == stepDown {
		needed = 1
	}
	previous, newest := f.last(2)[0], f.last(2)[1]
	sinceServed := f.now.Sub(f.ServedAt)
	backsOff := func(r report) bool {
		return r.MovedAgo < shortBackoff || r.Moves >= maxMoves && r.MovedAgo < longBackoff
	}
	inVain := func(r report) bool { return r.MovedAgo < min(longBackoff, sinceServed) }
	obstacle := cmp.Or(
		when(cause == lateCommits, "this pod's disk and log work, so the cause may be elsewhere, such as an audit device"),
		when(backsOff(report{MovedAgo: f.now.Sub(f.MovedAt), Moves: f.Moves}) || slices.ContainsFunc(newest.peers, backsOff),
			"leadership has moved too recently or too often"),
		when(slices.ContainsFunc(newest.peers, inVain), "a peer recently gave up leadership, and that did not help"),
		when(move == stop && !relapsed && f.now.Sub(f.activeSince) < min(leaseRestore, sinceServed),
			"Vault has just become active, and may be restoring leases"),
		newest.unfit(needed, previous.leader.Applied),
		previous.unfit(needed, 0), // a single test can be fast on a disk that is slow
		when(newest.hasSuccessor(), "a peer already follows another leader"),
		f.unprepared,
	)
	if obstacle != "" {
		return decision{stay, cause, obstacle}
	}
	return decision{action: move, cause: cause}
}

func when(condition bool, obstacle string) string {
	if condition {
		return obstacle
	}
	return ""
}

// diagnose returns the symptom that the last n examinations share, if any.
func (f facts) diagnose(n int) symptom {
	switch {
	case f.always(n, func(e examination) bool { return e.late && e.defect != "" }):
		return symptom(f.last(1)[0].defect)
	case f.always(n, func(e examination) bool { return e.lostByAll(1) }):
		return unreachable
	case f.always(n, func(e examination) bool { return e.late }):
		return lateCommits
	}
	return ""
}

// always reports whether the last n examinations are all conclusive and match.
func (f facts) always(n int, matches func(examination) bool) bool {
	differs := func(e examination) bool { return !e.conclusive || !matches(e) }
	return len(f.examinations) >= n && !slices.ContainsFunc(f.last(n), differs)
}

func (f facts) last(n int) []examination { return f.examinations[len(f.examinations)-n:] }
