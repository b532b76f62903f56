package probe

import (
	"context"
	"fmt"
	"hash/crc32"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// unreachableAfter is how long the prober may be unreachable before Err reports it.
const unreachableAfter = 10 * time.Second

// drainTimeout bounds the wait for the last records, in case the prober dies during the drain.
const drainTimeout = 30 * time.Second

// clock translates the prober's time to the suite's.
type clock struct {
	base        time.Time     // an instant of the suite's clock, monotonic reading included
	remote      int64         // the same instant of the prober's clock, in ns
	uncertainty time.Duration // maximum error of the translation
}

// at translates a prober timestamp. The result has a monotonic reading, like time.Now.
func (c clock) at(remote int64) time.Time {
	return c.base.Add(time.Duration(remote - c.remote))
}

// syncClock compares the clocks. It uses the request with the shortest round trip, because the prober read its
// clock at some point between the request and the response.
func syncClock(ctx context.Context, l *link) (clock, error) {
	var best clock
	for i := range 15 {
		var remote wire.Clock
		requestedAt := time.Now()
		if err := l.send(ctx, "GET", wire.PathClock, nil, &remote); err != nil {
			return clock{}, err
		}
		half := time.Since(requestedAt) / 2
		if i == 0 || half < best.uncertainty {
			best = clock{base: requestedAt.Add(half), remote: remote.Now, uncertainty: half}
		}
	}
	return best, nil
}

// resyncEvery is the interval between clock comparisons. Two healthy clocks drift apart by at most 1 to 2 ms in
// that time.
const resyncEvery = 30 * time.Second

// acceptableUncertainty is the uncertainty up to which a new comparison replaces the old one.
const acceptableUncertainty = 5 * time.Millisecond

// collector copies the prober's records and samples to the timeline and into memory.
type collector struct {
	link  *link
	clock clock                 // initial comparison; used for the entire history
	now   atomic.Pointer[clock] // latest comparison; used for the timeline
	log   *timeline.Log         // nil if there is no timeline and no pod is sampled
	// oneKeyIn retains the operations on one in this many keys; 0 retains all.
	oneKeyIn uint32
	// lastReturn is when the last stored record ended, in the prober's time.
	lastReturn atomic.Int64

	draining      context.Context // ends once the prober has stopped producing entries
	startDraining context.CancelFunc
	drained       sync.WaitGroup

	ops completed
	// defaultClient holds the requests of the default client, which are in neither ops nor the timeline.
	defaultClient timeline.Log

	mu      sync.Mutex
	late    []lateness // operations that the prober itself started late
	lists   map[string]*listState
	dropped int64
}

// lateness is how long after its due time the prober started an operation.
type lateness struct {
	due time.Time
	by  time.Duration
}

// onTime is the longest start delay that is not recorded.
const onTime = 5 * time.Millisecond

// listState tracks the reads of one of the prober's lists.
type listState struct {
	lastRead time.Time // time of the last successful read
	failure  error     // error of the last read, nil if it succeeded
	// wanted requests a read before the next poll. The reader closes the channel once it has stored the entries.
	wanted chan chan struct{}
}

func newListState() *listState {
	return &listState{lastRead: time.Now(), wanted: make(chan chan struct{})}
}

func newCollector(l *link, c clock, log *timeline.Log) *collector {
	p := &collector{link: l, clock: c, log: log, lists: map[string]*listState{
		wire.PathRecords: newListState(), wire.PathSamples: newListState(),
	}}
	p.draining, p.startDraining = context.WithCancel(context.Background())
	p.now.Store(&c)
	p.drained.Add(2)
	return p
}

// at translates a prober timestamp for the timeline.
func (p *collector) at(remote int64) time.Time { return p.now.Load().at(remote) }

// keepTime compares the clocks periodically until ctx is done.
func (p *collector) keepTime(ctx context.Context) {
	for timeline.Sleep(ctx, resyncEvery) == nil {
		if c, err := syncClock(ctx, p.link); err == nil { // Err reports an unreachable prober
			p.adopt(c)
		}
	}
}

// adopt replaces the clock with a new comparison, unless the comparison is too imprecise.
func (p *collector) adopt(c clock) {
	if c.uncertainty <= max(acceptableUncertainty, p.clock.uncertainty) {
		p.now.Store(&c)
	}
}

// retains reports whether the operations on a key are kept. A key's operations are kept or dropped together.
func (p *collector) retains(key string) bool {
	return p.oneKeyIn <= 1 || crc32.ChecksumIEEE([]byte(key))%p.oneKeyIn == 0
}

func (p *collector) records(ctx context.Context) {
	defer p.drained.Done()
	known := names{}
	follow(ctx, p, wire.PathRecords, func(r wire.Record) int64 {
		defer p.lastReturn.Store(r.Return)
		if r.Route == wire.RouteDefaultClient {
			e := operationOf(r, 0).event()
			e.At = p.at(r.Due)
			p.defaultClient.Append(e)
			return r.N
		}
		if !p.retains(r.Key) {
			return r.N
		}
		// The history also uses the suite's time, so that it lines up with the timeline. All timestamps are shifted by
		// the same amount regardless of drift, which preserves the order of operations.
		op := operationOf(r, time.Duration(p.clock.base.UnixNano()-p.clock.remote))
		known.share(&op)
		due := p.at(r.Due)
		late := time.Duration(r.Call - r.Due)
		p.ops.add(op)
		// Only reads count: a write can be delayed by the read that precedes it, which is not prober lateness.
		if late > onTime && op.clocked() && r.Kind == history.Read {
			p.mu.Lock()
			p.late = append(p.late, lateness{due, late})
			p.mu.Unlock()
		}
		if op.clocked() && p.log != nil {
			e := op.event()
			e.At = due
			p.log.Append(e)
		}
		return r.N
	})
}

func (p *collector) samples(ctx context.Context) {
	defer p.drained.Done()
	kinds := map[string]timeline.Kind{
		wire.Leader: timeline.Leader, wire.Seal: timeline.Seal, wire.Gap: timeline.Gap,
		wire.Cluster: timeline.Cluster, wire.Index: timeline.Index, wire.Term: timeline.Term,
		wire.Contention: timeline.Contention,
	}
	follow(ctx, p, wire.PathSamples, func(s wire.Sample) int64 {
		p.log.Append(timeline.Event{
			At: p.at(s.At), Kind: kinds[s.Kind], Subject: s.Pod, Value: s.Value, Detail: s.Detail, LatencyMS: float64(s.For) / 1e6,
		})
		return s.N
	})
}

// pollEvery is how often a list is read while no caller waits for it. Each request passes through the API server, a
// kubelet and the container runtime, which on kind share their CPUs with Vault.
const pollEvery = time.Second

// refresh reads both lists now. It waits for at most one poll interval, because a fault may block the prober.
func (p *collector) refresh(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, pollEvery)
	defer cancel()
	var reads sync.WaitGroup
	for _, list := range p.lists {
		reads.Go(func() {
			read := make(chan struct{})
			select {
			case list.wanted <- read:
			case <-p.draining.Done():
				return
			case <-ctx.Done():
				return
			}
			select {
			case <-read:
			case <-ctx.Done():
			}
		})
	}
	reads.Wait()
}

// backlogThreshold is the number of entries in a response at which the list is read again immediately.
const backlogThreshold = 1000

// follow reads a list from its beginning until ctx is done or, when draining, until there are no new entries.
// take returns the sequence number of the entry.
func follow[T any](ctx context.Context, p *collector, path string, take func(T) int64) {
	retry := time.NewTicker(retryEvery)
	defer retry.Stop()
	poll := time.NewTicker(pollEvery)
	defer poll.Stop()
	last := int64(0)
	var read chan struct{} // set while a caller of refresh is waiting
	for ctx.Err() == nil {
		draining := p.draining.Err() != nil
		items, dropped, err := fetch[T](ctx, p.link, path, last)
		p.note(ctx, path, dropped, err)
		if err != nil {
			select {
			case <-retry.C:
			case <-ctx.Done():
			}
			continue
		}
		last += dropped
		for _, item := range items {
			last = take(item)
		}
		if draining && len(items) == 0 {
			return
		}
		if len(items) >= backlogThreshold {
			continue
		}
		if read != nil {
			close(read)
			read = nil
			poll.Reset(pollEvery)
		}
		select {
		case read = <-p.lists[path].wanted:
		case <-poll.C:
		case <-p.draining.Done():
		case <-ctx.Done():
		}
	}
}

// note records the result of reading a list.
func (p *collector) note(ctx context.Context, path string, dropped int64, err error) {
	if ctx.Err() != nil {
		return // the request was canceled locally
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	list := p.lists[path]
	if err != nil {
		if list.failure == nil {
			slog.Debug("prober unreachable", "list", path, "error", err.Error())
		}
		list.failure = err
		return
	}
	list.lastRead, list.failure = time.Now(), nil
	p.dropped += dropped
}

// problem returns the error that Err reports.
func (p *collector) problem(now time.Time) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.dropped > 0 {
		return fmt.Errorf("the prober dropped %d entries before they were fetched", p.dropped)
	}
	for _, path := range []string{wire.PathRecords, wire.PathSamples} {
		list := p.lists[path]
		if silence := now.Sub(list.lastRead); list.failure != nil && silence > unreachableAfter {
			return fmt.Errorf("the prober's %s have been unreachable for %s: %w", path[1:], silence.Round(time.Second), list.failure)
		}
	}
	return nil
}

// drain waits until all of the prober's entries have been fetched. The prober must have stopped.
func (p *collector) drain(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	p.startDraining()
	empty := make(chan struct{})
	go func() {
		p.drained.Wait()
		close(empty)
	}()
	select {
	case <-empty:
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.dropped > 0 {
			return fmt.Errorf("the prober dropped %d entries before they were fetched", p.dropped)
		}
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// names interns the strings that operations have in common. Decoded from JSON, every operation has its own copies,
// which would double the memory use of a long run.
type names map[string]string

func (n names) intern(text string) string {
	if known, ok := n[text]; ok {
		return known
	}
	n[text] = text
	return text
}

// share interns the strings of an operation, except its value, which is unique.
func (n names) share(o *Operation) {
	o.Kind, o.Outcome = history.Kind(n.intern(string(o.Kind))), history.Outcome(n.intern(string(o.Outcome)))
	o.Key, o.Pod, o.Route, o.Error = n.intern(o.Key), n.intern(o.Pod), n.intern(o.Route), n.intern(o.Error)
	o.Via = n.intern(o.Via)
}
