package load

import (
	"context"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/history"
)

// registers are keys that are read, and written with check-and-set on their last known version.
type registers struct {
	*stream
	keys  []*register
	turn  int     // index of the next key to write
	share float64 // fraction of operations that are writes
	count int     // arrivals so far
}

// register is one key. It has a single writer at a time, so a version mismatch always indicates another problem.
type register struct {
	name      string
	writing   chan struct{} // holds one token while no write is in flight
	version   int           // the last one known
	uncertain bool          // a write has an unknown outcome: read before the next one
}

func newRegisters(s *stream) *registers {
	r := &registers{stream: s, share: s.load.cfg.WriteShare}
	for i := range s.keyCount() {
		k := &register{name: s.key(fmt.Sprintf("k%04d", i)), writing: make(chan struct{}, 1)}
		k.writing <- struct{}{}
		r.keys = append(r.keys, k)
	}
	return r
}

// keyCount returns the number of keys: Config.Keys for the main stream, otherwise the limit of operations in flight.
func (s *stream) keyCount() int {
	if s.cfg.Route == "" {
		return s.load.cfg.Keys
	}
	return s.cfg.MaxInFlight
}

func (r *registers) next() task {
	// Spread the writes evenly: write whenever count*share crosses an integer.
	r.count++
	if int(float64(r.count)*r.share) == int(float64(r.count-1)*r.share) {
		// A deposed leader has the current version of this route's own keys, because no other pod writes them.
		if k := r.load.newest.Load(); k != nil && r.cfg.Pod != "" {
			return r.reading(k)
		}
		return r.reading(r.keys[r.rng.IntN(len(r.keys))])
	}
	op := history.Op{Kind: history.Write, Value: r.load.value()}
	k := r.claim()
	if k == nil {
		op.Key = r.keys[r.turn].name
		return task{op: op, busy: "every key has a write in flight"}
	}
	op.Key = k.name
	release := func() { k.writing <- struct{}{} }
	return task{op: op, drop: release, do: func(ctx context.Context, t turn) history.Outcome {
		defer release()
		return r.write(ctx, t, k, op)
	}}
}

// reading returns a scheduled read of k.
func (r *registers) reading(k *register) task {
	return task{op: history.Op{Kind: history.Read, Key: k.name}, do: func(ctx context.Context, t turn) history.Outcome {
		r.read(ctx, t, k, false)
		return history.OK // a read is never in doubt
	}}
}

// claim takes the next key that has no write in flight, or returns nil if there is none.
func (r *registers) claim() *register {
	for range r.keys {
		k := r.keys[r.turn]
		r.turn = (r.turn + 1) % len(r.keys)
		select {
		case <-k.writing:
			return k
		default:
		}
	}
	return nil
}

// write writes to k, which the caller has claimed.
func (r *registers) write(ctx context.Context, t turn, k *register, op history.Op) history.Outcome {
	if k.uncertain {
		state := r.read(ctx, t, k, true)
		if state.outcome != history.OK {
			op = t.begin(op)
			op.Outcome, op.Pod, op.Error = history.Fail, state.pod, "reading before the write: "+state.err
			t.end(op, false)
			return history.Fail
		}
		k.version, k.uncertain = state.version, false
	}
	op.CAS = k.version
	op = t.begin(op)
	got := r.client.write(ctx, k.name, op.Value, k.version)
	got.into(&op)
	switch {
	case got.outcome == history.OK:
		k.version = got.version
	case got.outcome == history.Unknown || got.mismatch:
		k.uncertain = true
	}
	t.end(op, false)
	if op.Outcome == history.OK && r.cfg.Route == "" {
		r.load.newest.Store(k)
	}
	return op.Outcome
}

// read reads k and records it; aux marks a read outside the schedule.
func (r *registers) read(ctx context.Context, t turn, k *register, aux bool) reply {
	op := t.begin(history.Op{Kind: history.Read, Key: k.name})
	got := r.client.read(ctx, k.name)
	got.into(&op)
	op.Value = got.value
	t.end(op, aux)
	return got
}

// catchUp is how long standbys that serve reads themselves may lag behind the active pod after the load has ended. It
// applies to all keys together, since waiting again does not bring back a lost write.
const catchUp = history.CatchUp

// final reads the keys through the main stream, if there is one. Writes that bypassed the Service are visible there too.
func (r *registers) final(ctx context.Context, final *history.Final) error {
	caughtUp := time.Now().Add(catchUp)
	for _, k := range r.keys {
		err := r.load.retryUntilOK(ctx, k.name, func(ctx context.Context) reply {
			t := turn{r.load.streams[0], time.Now(), -1}
			op := t.begin(history.Op{Kind: history.Read, Key: k.name})
			got := t.stream.client.read(ctx, k.name)
			if got.rejected() { // evidence for history.LostAccess
				got.into(&op)
				t.end(op, true)
			}
			if got.outcome == history.OK && got.version < k.version && time.Now().Before(caughtUp) {
				return reply{
					outcome: history.Fail,
					err:     fmt.Sprintf("the key is at version %d, but version %d was acknowledged", got.version, k.version),
				}
			}
			if got.outcome == history.OK && got.version > 0 {
				final.Registers[k.name] = history.State{Version: got.version, Value: got.value}
			}
			return got
		})
		if err != nil {
			return err
		}
	}
	return nil
}
