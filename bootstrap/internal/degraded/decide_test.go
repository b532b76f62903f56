package degraded

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
)

const (
	ownAddress  = "https://vault-0:8200"
	slowCommits = symptom(control.BadDisk)
)

func fitPeer(pod string) report {
	return report{
		Pod: pod, Connected: true, ReachesRaft: true, Available: true, FastDisk: true, Leader: ownAddress, Stored: 5000,
		MovedAgo: math.MaxInt64,
	}
}

// edit changes an examination of a healthy leader. i counts from the oldest.
type edit func(i int, e *examination)

func slowDisk(_ int, e *examination)   { e.defect, e.late = control.BadDisk, true }
func onlyLate(_ int, e *examination)   { e.late = true }
func lossy(_ int, e *examination)      { e.peers[0].Lost, e.peers[1].Lost = 1, 3 }
func silentPeer(_ int, e *examination) { e.peers = e.peers[:1] }

func peer(change func(*report)) edit { return func(_ int, e *examination) { change(&e.peers[1]) } }

func only(n int, change edit) edit {
	return func(i int, e *examination) {
		if i == n {
			change(i, e)
		}
	}
}

// series returns the facts of a pod that has been active for an hour, and served well until 5 s ago.
func series(n int, edits ...edit) facts {
	now := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	f := facts{now: now, activeSince: now.Add(-time.Hour), ServedAt: now.Add(-5 * time.Second)}
	for i := range n {
		e := examination{
			conclusive: true, leader: vault.Leader{Self: true, Address: ownAddress, Applied: 5000},
			peers: []report{fitPeer("vault-1"), fitPeer("vault-2")},
		}
		for _, change := range edits {
			change(i, &e)
		}
		f.examinations = append(f.examinations, e)
	}
	return f
}

func (f facts) moved(ago time.Duration) facts   { f.MovedAt = f.now.Add(-ago); return f }
func (f facts) served(ago time.Duration) facts  { f.ServedAt = f.now.Add(-ago); return f }
func (f facts) elected(ago time.Duration) facts { f.activeSince = f.now.Add(-ago); return f }

func (f facts) unless(reason string) facts { f.unprepared = reason; return f }
func (f facts) streak(moves int) facts     { f.Moves = moves; return f }

func TestDecide(t *testing.T) {
	healthy := decision{action: stay}
	stopped, steppedDown := decision{action: stop, cause: slowCommits}, decision{action: stepDown, cause: unreachable}
	kept := func(cause symptom, obstacle string) decision { return decision{stay, cause, obstacle} }
	peerMoved := func(ago time.Duration) edit { return peer(func(r *report) { r.MovedAgo = ago }) }
	peerStreak := func(moves int) edit { return peer(func(r *report) { r.Moves, r.MovedAgo = moves, time.Minute }) }
	inconclusive := func(_ int, e *examination) { e.conclusive = false }
	slowPeer := peer(func(r *report) { r.FastDisk = false })
	sealedPeer := peer(func(r *report) { r.Available = false })
	cutOffPeer := peer(func(r *report) { r.Connected = false })
	const second, minute, hour = time.Second, time.Minute, time.Hour

	for name, c := range map[string]struct {
		facts facts
		want  decision
	}{
		"no examination": {series(0), healthy},
		"healthy":        {series(8), healthy},

		"slow disk":                    {series(3, slowDisk), stopped},
		"slow disk, twice":             {series(2, slowDisk), healthy},
		"slow disk, one timely commit": {series(4, slowDisk, only(2, func(_ int, e *examination) { e.late = false })), healthy},
		"slow disk, but a 403 or 429":  {series(8, func(_ int, e *examination) { e.defect = control.BadDisk }), healthy},
		"slow disk while Vault loads":  {series(3, slowDisk, only(0, inconclusive)), healthy},
		"blocked log": {
			series(3, onlyLate, func(_ int, e *examination) { e.defect = control.BlockedLog }),
			decision{action: stop, cause: symptom(control.BlockedLog)},
		},
		"a blocked audit device":      {series(40, onlyLate), kept(lateCommits, "may be elsewhere")},
		"late, once with a slow disk": {series(3, onlyLate, only(2, slowDisk)), kept(lateCommits, "may be elsewhere")},
		"briefly late":                {series(2, onlyLate), healthy},

		"unreachable":                {series(3, lossy), steppedDown},
		"unreachable, twice":         {series(2, lossy), healthy},
		"unreachable from one peer":  {series(3, peer(func(r *report) { r.Lost = burst })), healthy},
		"unreachable and overloaded": {series(3, lossy, inconclusive), healthy},
		"no peer responds":           {series(3, func(_ int, e *examination) { e.peers = nil }), healthy},
		"unreachable and slow":       {series(3, lossy, slowDisk), stopped},

		"a silent peer":             {series(3, slowDisk, silentPeer), kept(slowCommits, "sidecar of a peer is unreachable")},
		"a sealed peer":             {series(3, slowDisk, sealedPeer), kept(slowCommits, "vault-2 is sealed")},
		"a peer with a slow disk":   {series(3, slowDisk, slowPeer), kept(slowCommits, "vault-2 is not fast")},
		"a peer that was just slow": {series(3, slowDisk, only(1, slowPeer)), kept(slowCommits, "vault-2 is not fast")},
		"a peer that has recovered": {series(3, slowDisk, only(0, slowPeer)), stopped},
		"a peer that is behind":     {series(3, slowDisk, peer(func(r *report) { r.Stored-- })), kept(slowCommits, "behind")},
		"a peer that lacks the newest entries": {
			series(3, slowDisk, only(2, func(_ int, e *examination) { e.leader.Applied++ })), stopped,
		},
		"a blocked Raft port":        {series(3, slowDisk, peer(func(r *report) { r.ReachesRaft = false })), kept(slowCommits, "Raft port")},
		"the keys are disabled":      {series(3, slowDisk).unless("no keys"), kept(slowCommits, "no keys")},
		"partitioned peers":          {series(3, slowDisk, cutOffPeer), kept(slowCommits, "loses connections")},
		"every network is bad":       {series(3, lossy, cutOffPeer), kept(unreachable, "loses connections")},
		"unreachable, a silent peer": {series(3, lossy, silentPeer), kept(unreachable, "sidecar of a peer")},
		"already replaced": {
			series(3, slowDisk, peer(func(r *report) { r.Leader = "https://vault-1:8200" })), kept(slowCommits, "another leader"),
		},

		"right after its own move":      {series(3, lossy).served(minute).moved(11 * second), kept(unreachable, "too recently")},
		"elected again, one peer":       {series(3, lossy, silentPeer).served(minute).moved(20 * second), steppedDown},
		"elected again, slow, one peer": {series(3, slowDisk, silentPeer).served(minute).moved(20 * second), kept(slowCommits, "a peer")},
		"served since its move":         {series(3, lossy, silentPeer).moved(minute), kept(unreachable, "a peer")},
		"a peer's move did not help":    {series(3, lossy, peerMoved(4*minute)).served(hour), kept(unreachable, "did not help")},
		"a peer's move helped":          {series(3, slowDisk, peerMoved(20*second)), stopped},
		"right after a peer's move":     {series(3, slowDisk, peerMoved(11*second)), kept(slowCommits, "too recently")},
		"the sixth move":                {series(3, slowDisk, peerStreak(5)), stopped},
		"the seventh move":              {series(3, slowDisk, peerStreak(6)), kept(slowCommits, "too often")},
		"its own was the sixth":         {series(3, slowDisk).moved(minute).streak(6), kept(slowCommits, "too often")},
		"after a pause":                 {series(3, slowDisk).moved(5 * minute).streak(6), stopped},
		"a peer's move is long ago":     {series(3, slowDisk, peerMoved(5*minute)).served(hour), stopped},
		"all pods have moved": {
			series(3, slowDisk, peerMoved(minute)).served(hour).moved(2 * minute), kept(slowCommits, "did not help"),
		},

		"slow since its takeover":        {series(3, slowDisk).served(hour).elected(59 * second), kept(slowCommits, "restoring leases")},
		"slow for a minute":              {series(3, slowDisk).served(hour).elected(minute), stopped},
		"served well after its takeover": {series(3, slowDisk).elected(10 * second), stopped},
		"unreachable since its takeover": {series(3, lossy).served(hour).elected(3 * second), steppedDown},
		"elected again while still slow": {series(3, slowDisk).served(hour).moved(minute).elected(3 * second), stopped},
	} {
		t.Run(name, func(t *testing.T) {
			got := decide(c.facts)
			if got.action != c.want.action {
				t.Errorf("action %q, want %q (obstacle: %q)", got.action, c.want.action, got.obstacle)
			}
			if got.cause != c.want.cause {
				t.Errorf("cause %q, want %q", got.cause, c.want.cause)
			}
			if !strings.Contains(got.obstacle, c.want.obstacle) {
				t.Errorf("obstacle %q, want it to contain %q", got.obstacle, c.want.obstacle)
			}
		})
	}
}

// No history may excuse a stop with fewer than two fit peers.
func TestAStopAlwaysNeedsBothPeers(t *testing.T) {
	defects := []edit{
		silentPeer,
		peer(func(r *report) { r.Available = false }),
		peer(func(r *report) { r.FastDisk = false }),
		peer(func(r *report) { r.Connected = false }),
		peer(func(r *report) { r.ReachesRaft = false }),
		peer(func(r *report) { r.Stored = 0 }),
	}
	ages := []time.Duration{time.Second, 30 * time.Second, time.Hour}
	for i, defect := range defects {
		for _, symptoms := range [][]edit{{slowDisk}, {onlyLate}, {lossy}, {slowDisk, lossy}} {
			for _, moved := range ages {
				for _, served := range ages {
					got := decide(series(8, append(symptoms, defect)...).moved(moved).served(served))
					if got.action == stop {
						t.Errorf("defect %d, moved %s ago, served %s ago: Vault is stopped", i, moved, served)
					}
				}
			}
		}
	}
}
