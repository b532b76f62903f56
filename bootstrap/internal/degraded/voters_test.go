package degraded

import (
	"context"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/status"
)

// serving returns an examination whose second peer has served for the given time, and the first one for a day.
func serving(duration time.Duration) examination {
	return examination{began: time.Now(), peers: []report{{ServingFor: 24 * time.Hour}, {ServingFor: duration}}}
}

func (r *rig) readVotersAgo(ago time.Duration, ok bool) {
	r.Board.UpdateLeadership(func(l *status.Leadership) { l.VotersAt, l.VotersOK = time.Now().Add(-ago), ok })
}

func TestAnEarlierResultReplacesABlockedReadOnlyWhileItHolds(t *testing.T) {
	for name, c := range map[string]struct {
		ago, peerServing time.Duration
		ok, holds        bool
	}{
		"recent":               {10 * time.Minute, time.Hour, true, true},
		"bad":                  {10 * time.Minute, time.Hour, false, false},
		"old":                  {2 * time.Hour, 3 * time.Hour, true, false},
		"a peer has restarted": {10 * time.Minute, time.Minute, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t)
			r.stalled.Store(true)
			r.readVotersAgo(c.ago, c.ok)
			want := MatchError(context.DeadlineExceeded)
			if c.holds {
				want = Succeed()
			}
			NewWithT(t).Expect(r.checkVoters(t.Context(), serving(c.peerServing))).To(want)
		})
	}
}

func TestABadResultReplacesAGoodOne(t *testing.T) {
	g, r := NewWithT(t), newRig(t)
	r.servers = append(r.servers, "vault-3")
	r.readVotersAgo(time.Minute, true)
	check := func() error { return r.checkVoters(t.Context(), serving(time.Hour)) }
	g.Eventually(check, "1m").Should(MatchError(ContainSubstring("instead of"))) // a busy machine can delay a response
	r.stalled.Store(true)
	g.Expect(check()).To(MatchError(context.DeadlineExceeded))
}

func TestWhenTheVotersAreReadInAdvance(t *testing.T) {
	for name, c := range map[string]struct {
		ago, peerServing time.Duration
		ok, due          bool
	}{
		"nothing has changed":     {30 * time.Minute, time.Hour, true, false},
		"after an hour":           {61 * time.Minute, 2 * time.Hour, true, true},
		"a peer has restarted":    {30 * time.Minute, time.Second, true, true},
		"a peer is down":          {2 * time.Hour, 0, true, false},
		"soon after a bad result": {time.Second, time.Hour, false, false},
		"later":                   {2 * time.Minute, time.Hour, false, true},
	} {
		r, read := newRig(t), false
		r.Ring.Used = func() { read = true }
		r.readVotersAgo(c.ago, c.ok)
		r.refreshVoters(t.Context(), serving(c.peerServing))
		NewWithT(t).Expect(read).To(Equal(c.due), name)
	}
}
