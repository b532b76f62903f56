package machine

import (
	"context"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
)

// Decision is the row that fits the facts, with its text.
type Decision struct {
	Row
	Text    string
	problem Trouble
}

// Decide finds the first row that fits.
func Decide(f Facts) Decision {
	for _, r := range Table {
		if !r.When(f) {
			continue
		}
		d := Decision{Row: r, Text: r.Why(f)}
		if r.Trouble != nil {
			d.problem = r.Trouble(f)
		}
		return d
	}
	panic("machine: the last row of the table must match all facts")
}

// Actor observes and changes the environment for the machine.
type Actor interface {
	// Observe queries Vault and returns all known facts.
	Observe(ctx context.Context) Facts
	// Do performs one step. Its results, including failures, appear in the facts; the error only affects the pace.
	Do(ctx context.Context, s Step) error
	// Holding reports whether memory holds keys that are not stored yet.
	Holding() bool
}

// Turn describes one iteration of the machine to observers.
type Turn struct {
	Facts    Facts
	Decision Decision
	News     bool          // a transition, or the same row for a new reason
	Wait     time.Duration // until the next turn
	Err      error         // of the step
}

// Run runs the machine until ctx is done. If it then holds the only copy of the keys, it keeps trying to store them
// for up to grace. It calls before after each decision, and after when the step is done.
func Run(ctx context.Context, a Actor, grace time.Duration, before, after func(Turn)) {
	late, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() {
		select {
		case <-time.After(grace):
			cancel()
		case <-late.Done():
		}
	})()

	var last Decision
	for turns := 0; ; turns++ {
		ctx := ctx
		if a.Holding() {
			ctx = late
		}
		if ctx.Err() != nil {
			return
		}
		f := a.Observe(ctx)
		d := Decide(f)
		if d.Name != last.Name {
			turns = 0
		}
		t := Turn{Facts: f, Decision: d, News: turns == 0 || d.problem.Kind != last.problem.Kind}
		before(t)
		if d.Step != None {
			t.Err = a.Do(ctx, d.Step)
		}
		t.Wait = d.Pace.wait(turns, t.Err != nil)
		after(t)
		last = d
		delay.Sleep(ctx, t.Wait)
	}
}

// Troubled reports whether something fails in this state.
func (d Decision) Troubled() bool { return d.problem.Is() }
