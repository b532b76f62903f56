package experiment

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// oneWrite is a Vault whose clients have one write, which reaches the history only while they flow.
type oneWrite struct {
	healthyAt       time.Time
	unread, flowErr error
	flowed, ended   bool
	readAt          time.Time
}

func (v *oneWrite) WaitHealthy(ctx context.Context) ([]target.PodState, error) {
	return nil, timeline.Sleep(ctx, time.Until(v.healthyAt))
}

func (v *oneWrite) Flow(ctx context.Context, _ time.Duration) error {
	v.flowed = true
	return errors.Join(ctx.Err(), v.flowErr)
}

func (*oneWrite) Rate() float64 { return 25 }

func (*oneWrite) Expires() time.Time { return time.Unix(0, 7) }

func (v *oneWrite) AppendHistory(ops []history.Op) []history.Op {
	if v.flowed {
		ops = append(ops, history.Op{Kind: history.Write, Key: "k"})
	}
	return ops
}

func (v *oneWrite) Final(ctx context.Context) (history.Final, error) {
	v.ended = true
	if ctx.Err() == nil {
		v.readAt = time.Now()
	}
	final := history.Final{Registers: map[string]history.State{"k": {Version: 1}}}
	if v.unread != nil {
		final.Unread = v.unread.Error()
	}
	return final, errors.Join(ctx.Err(), v.unread)
}

func TestLastState(t *testing.T) {
	const never = -1
	for name, c := range map[string]struct {
		interrupted, stopped bool
		recovery             time.Duration
		vault                oneWrite
		readAfter            time.Duration
		unread               string
		keys                 int
	}{
		"a normal end does not wait":   {recovery: time.Hour, keys: 1},
		"an interrupt waits for Vault": {interrupted: true, recovery: 5 * time.Second, readAfter: 5 * time.Second, keys: 1},
		"a stop waits for Vault":       {stopped: true, recovery: 5 * time.Second, readAfter: 5 * time.Second, keys: 1},
		"a former leader is not read":  {stopped: true, recovery: time.Hour, readAfter: never, unread: "before Vault was healthy"},
		"a partial state is kept":      {vault: oneWrite{unread: errors.New("sealed")}, unread: "sealed", keys: 1},
		"no state without all writes":  {vault: oneWrite{flowErr: errors.New("records are missing")}, unread: "records are missing"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g, began, v := NewWithT(t), time.Now(), &c.vault
				v.healthyAt = began.Add(c.recovery)
				ctx, interrupt := context.WithCancel(t.Context())
				defer interrupt()
				if c.interrupted {
					interrupt()
				}
				ops, final, err := LastState(ctx, v, v, c.stopped)
				g.Expect(v.ended).To(BeTrue(), "the clients must have ended their requests")
				g.Expect(ops).To(HaveLen(1))
				g.Expect(final.Registers).To(HaveLen(c.keys))
				g.Expect(final.Unread).To(ContainSubstring(c.unread))
				g.Expect(final.Unread == "").To(Equal(c.unread == ""), final.Unread)
				g.Expect(err == nil).To(Equal(c.unread == ""), "%v", err)
				g.Expect(final).To(And(HaveField("Rate", 25.0), HaveField("Operations", 1), HaveField("TokenExpires", int64(7))))
				if c.readAfter == never {
					g.Expect(v.readAt).To(BeZero())
				} else {
					g.Expect(v.readAt.Sub(began)).To(Equal(c.readAfter))
				}
			})
		})
	}
}

func TestEvaluateAllowsOldReadsWhereStandbysServeThem(t *testing.T) {
	var final history.Final
	Evaluate(t.Context(), timeline.New(nil), target.Traits{Storage: "raft", StandbyReads: true}, nil, &final)
	NewWithT(t).Expect(final).To(And(HaveField("Storage", "raft"), HaveField("OldReads", history.OfAll)))
}
