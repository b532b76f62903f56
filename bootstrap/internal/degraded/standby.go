package degraded

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
)

const (
	// standbyEvery is the interval at which a standby is examined, except while it waits to become ready.
	standbyEvery = 3 * time.Second
	// election is how long a ready standby may lack a leader.
	election = 5 * time.Second
	// voteWait is how long a standby waits if it cannot read the voters, as during an outage of the key store. Autopilot
	// promotes a new member after 10 s.
	voteWait = 15 * time.Second

	leaderless symptom = "Vault receives nothing from a Raft leader"
	trailing   symptom = "Vault does not store the leader's Raft log in time"
	nonVoter   symptom = "Vault has joined Raft, but is not a voter yet"
)

// watchStandby returns when Vault becomes active.
func (w *Watcher) watchStandby(ctx context.Context) {
	// next is the time of the next examination, and unreadSince that of the first failure to read the voters.
	var next, unreadSince time.Time
	// recovering means that the last examination was the first good one after a defect, which may come and go.
	recovering := false
	for ; ctx.Err() == nil && !w.active(); delay.Sleep(ctx, slow) {
		at := w.Gate.Progress()
		ready, known := at.Open || at.Fit, symptom(at.Defect)
		if (ready || known != "") && time.Now().Before(next) {
			continue
		}
		own, err := delay.Within(ctx, slow, w.Vault.Leader)
		if err != nil && !errors.Is(err, context.DeadlineExceeded) {
			unreadSince = time.Time{}
			continue // Vault is sealed or down
		}
		trails := err == nil && at.Open && w.Gate.Trails(ctx, own)
		cause := cmp.Or(w.examineStandby(ctx, ready, known), symptom(when(trails, string(trailing))))
		next, recovering = time.Now().Add(standbyEvery), cause == "" && known.isDefect() && !recovering
		switch {
		case recovering:
			continue
		case cause == leaderless:
			next = time.Time{}
		case cause == "" && !ready:
			cause, next = w.checkVote(ctx, &unreadSince), time.Now().Add(time.Second)
		}
		if w.active() || ready && cause == "" {
			continue
		}
		if at.Open {
			w.Log.Warn("this standby is degraded, so the pod becomes unready", "why", cause)
		}
		w.Gate.SetDefect(string(cause))
		if cause == "" {
			w.proveReplication(ctx)
		}
	}
}

// proveReplication commits an entry if the gate still waits. Only a new entry shows that the leader replicates to this
// pod again, and an idle Vault has none. If the commit fails, the gate waits for the leader's longest backoff.
func (w *Watcher) proveReplication(ctx context.Context) {
	behind := w.Gate.Behind(ctx)
	if behind != nil {
		_, _ = w.commitsLate(ctx)
	}
}

func (s symptom) isDefect() bool {
	return s == unreachable || s == symptom(control.BadDisk) || s == symptom(control.BlockedLog)
}

// examineStandby returns why the cluster cannot rely on this pod. A ready pod must fail several examinations.
func (w *Watcher) examineStandby(ctx context.Context, ready bool, known symptom) symptom {
	since := w.Control.State().Process.LeaderlessSince
	if !since.IsZero() && (!ready || time.Since(since) > election) {
		return leaderless
	}
	// Some connections succeed on a lossy network, so a pod that had one needs more than the routine test.
	suspect := !ready && (known == unreachable || time.Since(w.Board.Leadership().MovedAt) < longBackoff)
	if !suspect {
		cause := w.examine(ctx, depth{blocks: thorough.blocks}).standbySymptom()
		if cause == "" {
			return ""
		}
	}
	var cause symptom
	for range confirmations {
		e := w.examine(ctx, thorough)
		cause = e.standbySymptom()
		switch {
		case ready && (cause == "" || e.unfit(Peers, 0) != ""):
			return ""
		case !ready && known == unreachable && len(e.peers) == 0:
			return unreachable
		case !ready && cause != "":
			return cause
		}
	}
	return cause
}

// standbySymptom does not blame this pod for a port that is also closed between its peers.
func (e examination) standbySymptom() symptom {
	closedEverywhere := e.thorough && !slices.ContainsFunc(e.peers, func(r report) bool { return r.Connected })
	if e.defect == "" && e.lostByAll(1) && !closedEverywhere {
		return unreachable
	}
	return symptom(e.defect)
}

// checkVote is needed once after each start, because a voter keeps its vote.
func (w *Watcher) checkVote(ctx context.Context, unreadSince *time.Time) symptom {
	voters, err := delay.Within(ctx, moveTimeout, w.voters)
	if err != nil && unreadSince.IsZero() {
		*unreadSince = time.Now()
	}
	if err != nil && time.Since(*unreadSince) < voteWait {
		return symptom("cannot read Raft's voters: " + err.Error())
	}
	*unreadSince = time.Time{}
	if err != nil {
		w.Log.Warn("cannot determine whether Vault is a voter; reporting the pod as ready anyway", "error", err.Error())
	} else if !slices.Contains(voters, w.Pod) {
		return nonVoter
	}
	return ""
}
