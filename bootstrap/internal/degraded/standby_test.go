package degraded

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/internal/catchup"
	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

func TestWhenAStandbyIsDegraded(t *testing.T) {
	healthy, lossy, slowPeer := fitPeer("vault-1"), fitPeer("vault-1"), fitPeer("vault-1")
	lossy.Lost, slowPeer.FastDisk = 1, false
	closed := lossy
	closed.Connected = false
	for name, c := range map[string]struct {
		ready         bool
		known         symptom
		defect        control.Defect
		peers         []report
		leaderlessFor time.Duration
		want          symptom
	}{
		"healthy":                     {ready: true, peers: []report{healthy, healthy}},
		"a slow disk":                 {ready: true, defect: control.BadDisk, peers: []report{healthy, healthy}, want: slowCommits},
		"two slow disks":              {ready: true, defect: control.BadDisk, peers: []report{healthy, slowPeer}},
		"the quorum depends on it":    {ready: true, defect: control.BadDisk, peers: []report{healthy}},
		"packet loss":                 {ready: true, peers: []report{lossy, lossy}, want: unreachable},
		"an election":                 {ready: true, leaderlessFor: time.Second},
		"cut off from Raft":           {ready: true, leaderlessFor: time.Minute, want: leaderless},
		"starts":                      {peers: []report{healthy, healthy}},
		"starts without a leader":     {leaderlessFor: time.Second, want: leaderless},
		"starts on a slow disk":       {defect: control.BadDisk, want: slowCommits},
		"starts without sidecars":     {},
		"the port is closed for all":  {peers: []report{closed, closed}},
		"unreachable, and no reports": {known: unreachable, want: unreachable},
		"reachable again":             {known: unreachable, peers: []report{healthy, healthy}},
	} {
		t.Run(name, func(t *testing.T) {
			g, r := NewWithT(t), newRig(t)
			g.Expect(r.requests.Close()).To(Succeed())
			listener, err := r.Control.Serve(func(control.Request) control.Response { return control.Response{Defect: c.defect} })
			g.Expect(err).NotTo(HaveOccurred())
			defer listener.Close()
			r.reportWith(t, c.peers...)
			examine := func() symptom {
				g.Expect(r.Control.Update(func(s *control.State) {
					if c.leaderlessFor > 0 {
						s.Process.LeaderlessSince = time.Now().Add(-c.leaderlessFor)
					}
				})).To(Succeed())
				return r.examineStandby(t.Context(), c.ready, c.known)
			}
			g.Eventually(examine, "20s").Should(Equal(c.want)) // on a busy machine, a single response can be late
		})
	}
}

func TestAStandbyWaitsForItsVote(t *testing.T) {
	g, r := NewWithT(t), newRig(t)
	var unreadSince time.Time
	check := func() symptom { return r.checkVote(t.Context(), &unreadSince) }
	g.Eventually(check, "10s").Should(BeEmpty())

	r = newRig(t)
	r.servers = []string{"-vault-0", "vault-1"}
	g.Eventually(check, "10s").Should(Equal(nonVoter))

	r.Ring.Store = store{err: custody.ErrUnavailable}
	g.Expect(string(check())).To(ContainSubstring("cannot read Raft's voters"))
	unreadSince = unreadSince.Add(-voteWait)
	g.Expect(check()).To(BeEmpty(), "an outage of the key store must not keep the pod unready")
}

// member is a Vault that reports how much of the Raft log it has applied.
type member struct {
	active  bool
	applied *atomic.Uint64
}

func (m member) Leader(context.Context) (vault.Leader, error) {
	return vault.Leader{Self: m.active, Applied: 100 + m.applied.Load()}, nil
}

func TestAStandbyOfAnIdleVaultIsReadyOnceItReceivesAnEntry(t *testing.T) {
	g, r := NewWithT(t), newRig(t)
	var committed, received atomic.Uint64
	r.renew = func(out http.ResponseWriter, _ *http.Request) {
		committed.Add(1)
		out.WriteHeader(http.StatusNoContent)
	}
	commit := func() uint64 {
		r.proveReplication(t.Context())
		return committed.Load()
	}
	g.Expect(commit()).To(BeZero(), "an open gate needs no entry")

	r.Gate = &catchup.Gate{Own: member{false, &received}, Peers: []catchup.Asker{member{true, &committed}}}
	g.Eventually(commit, "10s").ShouldNot(BeZero()) // on a busy machine, a single request can time out
	g.Expect(r.Gate.Behind(t.Context())).To(MatchError(ContainSubstring("has not heard from the Raft leader")))
	received.Store(1)
	g.Expect(r.Gate.Behind(t.Context())).To(Succeed())
}
