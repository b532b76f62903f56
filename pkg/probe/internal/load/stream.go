package load

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
	"github.com/vaultproof/vaultproof/pkg/record/history"
)

// stream runs one schedule.
type stream struct {
	load   *Load
	cfg    wire.Stream
	client *client
	actor  actor
	slots  chan int     // client numbers that are free
	work   chan func()  // hands a task to an idle goroutine
	rng    *rand.Rand   // used only by the scheduler
	oneIn  atomic.Int64 // one in this many scheduled operations is sent
}

// actor generates the operations of one kind.
type actor interface {
	// next returns the next operation. Only the scheduler calls it.
	next() task
	// final reads the state that the operations left.
	final(ctx context.Context, final *history.Final) error
}

// task is an operation that is due.
type task struct {
	// op holds what is known before the operation starts: kind, key, and value.
	op history.Op
	// busy is the reason why the operation cannot start; empty if it can.
	busy string
	// do performs and records the operation.
	do func(ctx context.Context, t turn) history.Outcome
	// drop releases what the task holds if do is not called. It may be nil.
	drop func()
}

func (l *Load) newStream(cfg wire.Stream, rng *rand.Rand) (*stream, error) {
	c, err := newClient(l.cfg, cfg)
	if err != nil {
		return nil, err
	}
	if cfg.Pod != "" {
		c.pool.Dial = l.dialPod(cfg.Pod, c.pool.Dial)
	}
	s := &stream{load: l, cfg: cfg, client: c, slots: make(chan int, cfg.MaxInFlight), work: make(chan func()), rng: rng}
	s.oneIn.Store(1)
	first := l.claimClients(cfg.MaxInFlight)
	for i := range cfg.MaxInFlight {
		s.slots <- first + i
	}
	switch cfg.Kind {
	case wire.Register:
		s.actor = newRegisters(s)
	case wire.Journal:
		s.actor = newJournals(s)
	case wire.Transit:
		s.actor = newTransit(s)
	case wire.Token:
		s.actor = &grants{stream: s, grantor: tokens{c}}
	case wire.Lease:
		s.actor = &grants{stream: s, grantor: leases{c}}
	case wire.Login:
		s.actor = newLogins(s)
	default:
		return nil, fmt.Errorf("unknown operation kind %q", cfg.Kind)
	}
	return s, nil
}

// key returns a key name that is unique to this stream.
func (s *stream) key(name string) string { return path.Join(s.load.cfg.Name, s.cfg.Route, name) }

// run runs the schedule until ctx is done and the last responses have arrived.
func (s *stream) run(ctx context.Context) {
	var workers sync.WaitGroup
	defer s.client.http.CloseIdleConnections()
	defer workers.Wait()
	defer close(s.work)
	interval := float64(time.Second) / s.cfg.Rate
	start := time.Now()
	timer := time.NewTimer(0)
	defer timer.Stop()
	// Operations in flight at the end of the schedule are allowed to complete.
	opCtx := context.WithoutCancel(ctx)
	for i := int64(0); ; i += s.oneIn.Load() {
		due := start.Add(time.Duration(float64(i) * interval))
		if wait := time.Until(due); wait > 0 {
			timer.Reset(wait)
			select {
			case <-timer.C:
			case <-ctx.Done():
				return
			}
		} else if ctx.Err() != nil {
			return
		}
		s.arrive(opCtx, due, &workers)
	}
}

// arrive starts one operation, or records that it could not be started.
func (s *stream) arrive(ctx context.Context, due time.Time, workers *sync.WaitGroup) {
	next := s.actor.next()
	if next.busy != "" {
		s.overload(due, next.op, next.busy)
		return
	}
	select {
	case slot := <-s.slots:
		s.start(workers, func() {
			ctx, cancel := context.WithDeadline(ctx, due.Add(s.timeout()))
			defer cancel()
			outcome := next.do(ctx, turn{s, due, slot})
			s.slots <- s.successor(slot, outcome)
		})
	default:
		if next.drop != nil {
			next.drop()
		}
		s.overload(due, next.op, fmt.Sprintf("%d operations in flight", s.cfg.MaxInFlight))
	}
}

// standbyTimeout limits a request that is sent directly to a standby. A standby cannot become active while it waits for
// a silent leader to respond to a forwarded request. One that serves stale data itself responds sooner than this.
const standbyTimeout = 250 * time.Millisecond

func (s *stream) timeout() time.Duration {
	if s.cfg.Pod != "" && s.load.IsStandby != nil && s.load.IsStandby(s.cfg.Pod) {
		return min(standbyTimeout, s.load.cfg.Timeout)
	}
	return s.load.cfg.Timeout
}

// start runs f in an idle goroutine if there is one. A new goroutine has to grow its stack for every operation, which
// is a tenth of an operation's cost.
func (s *stream) start(workers *sync.WaitGroup, f func()) {
	select {
	case s.work <- f:
	default:
		workers.Go(func() {
			f()
			for f := range s.work {
				f()
			}
		})
	}
}

// successor returns the client number that takes over a slot. A client that never got its response counts as busy
// forever, so a new one replaces it.
func (s *stream) successor(slot int, outcome history.Outcome) int {
	if outcome != history.Unknown {
		return slot
	}
	return s.load.claimClients(1)
}

// overload records an operation that could not be started.
func (s *stream) overload(due time.Time, op history.Op, why string) {
	never := turn{s, due, -1}
	op = never.begin(op)
	op.Outcome, op.Error = history.Fail, "overload: "+why
	never.end(op, false)
}

// turn is the due time and the client of an operation.
type turn struct {
	stream *stream
	due    time.Time
	client int
}

// begin records the start time and the client of an operation.
func (t turn) begin(op history.Op) history.Op {
	op.Client, op.Call = t.client, t.stream.load.clock.Now()
	return op
}

// end sets the end time of an operation and emits its record; aux marks an unscheduled operation.
func (t turn) end(op history.Op, aux bool) {
	op.Return = t.stream.load.clock.Now()
	t.stream.load.emit(wire.Record{Due: t.stream.load.clock.At(t.due), Aux: aux, Route: t.stream.cfg.Route, Op: op})
}
