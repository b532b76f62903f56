// Package load sends operations to Vault on a fixed schedule that does not wait for responses (an open loop). When
// Vault stalls, operations keep arriving, and each measures its latency from when it was due. A client that waits
// before it sends the next request would omit exactly the operations that an outage affects.
package load

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/transport"
	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
	"github.com/vaultproof/vaultproof/pkg/record/history"
)

// GCPercent is the GOGC value for a process that mostly generates load. Its heap is small, and it is never short of
// memory.
const GCPercent = 400

// Load is everything that one prober sends: streams of operations, each with its own schedule and connections.
type Load struct {
	// IsStandby, if set before Run, reports whether a pod would forward a request.
	IsStandby func(pod string) bool

	cfg     wire.Config
	clock   wire.Ticker
	emit    func(wire.Record)
	unique  string // in every value, so that no other load writes the same
	streams []*stream

	defaultClients chan *stream // passes a new default client to Run
	// newest is the key of the last write that was acknowledged through the Service.
	newest atomic.Pointer[register]
	// rejected is set once Final has given up on a lost token or mount, so that it waits only once.
	rejected atomic.Bool

	mu       sync.Mutex
	clients  int // the lowest client number that is free
	sequence int64
	pods     wire.Pods
}

// New prepares a load; emit gets each operation when it ends and may be called
// from many goroutines.
func New(cfg wire.Config, clock wire.Ticker, emit func(wire.Record)) (*Load, error) {
	l := &Load{
		cfg: cfg, clock: clock, emit: emit, defaultClients: make(chan *stream),
		unique: fmt.Sprintf("%x", clock.Now()), clients: cfg.FirstClient, pods: cfg.Pods,
	}
	streams := cfg.Streams
	if cfg.Rate > 0 {
		streams = append([]wire.Stream{cfg.Main()}, streams...)
	}
	for i, sc := range streams {
		s, err := l.newStream(sc, rand.New(rand.NewPCG(cfg.Seed, 0x7661756c74+uint64(i))))
		if err != nil {
			return nil, err
		}
		l.streams = append(l.streams, s)
	}
	return l, nil
}

// Through makes the load open all connections with dial. Call it before Run.
func (l *Load) Through(dial func(ctx context.Context, network, address string) (net.Conn, error)) {
	for _, s := range l.streams {
		s.client.pool.Dial = dial
	}
}

// SetPods updates the pod IPs for the streams that go to a specific pod.
func (l *Load) SetPods(pods wire.Pods) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pods = pods
}

// Thin reduces the operations of the main stream to one in n. An n of 1 restores the full rate.
func (l *Load) Thin(n int) error {
	if n < 1 || l.cfg.Rate <= 0 {
		return fmt.Errorf("cannot reduce the load to one in %d operations at a rate of %g per second", n, l.cfg.Rate)
	}
	l.streams[0].oneIn.Store(int64(n))
	return nil
}

// dialPod returns a dial function that connects to a pod's current IP.
func (l *Load) dialPod(pod string, dial transport.Dial) transport.Dial {
	return func(ctx context.Context, network, _ string) (net.Conn, error) {
		l.mu.Lock()
		ip := l.pods[pod]
		l.mu.Unlock()
		if ip == "" {
			return nil, fmt.Errorf("pod %s no longer exists", pod)
		}
		return dial(ctx, network, net.JoinHostPort(ip, strconv.Itoa(l.cfg.SamplePort)))
	}
}

// Run runs the schedules until ctx is done, then waits for the operations in flight, which takes at most their
// timeout. If the process falls behind, overdue operations are sent immediately, and their latency includes the delay.
func (l *Load) Run(ctx context.Context) {
	var running sync.WaitGroup
	for _, s := range l.streams {
		running.Go(func() { s.run(ctx) })
	}
	l.runDefaultClients(ctx)
	running.Wait()
}

// Final reads every key and journal, retrying until each read succeeds or ctx is done, and uses every token and lease
// that should be alive once more. Call it after the load has ended and the cluster has recovered. On error the result
// holds what could be read.
func (l *Load) Final(ctx context.Context) (history.Final, error) {
	final := history.Final{Registers: map[string]history.State{}, Journals: map[string][]string{}}
	l.rejected.Store(false)
	var err error
	for _, s := range l.streams { // after an error, the other streams may still prove a loss
		err = cmp.Or(err, s.actor.final(ctx, &final))
	}
	if err != nil {
		final.Unread = err.Error()
		return final, fmt.Errorf("%w (%d keys and %d journals were read)", err, len(final.Registers), len(final.Journals))
	}
	return final, nil
}

// claimClients reserves n client numbers and returns the first.
func (l *Load) claimClients(n int) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	first := l.clients
	l.clients += n
	return first
}

// value returns a value that no other write has.
func (l *Load) value() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sequence++
	return l.unique + "-" + strconv.FormatInt(l.sequence, 10)
}

// retryEvery is the retry interval of the final reads.
const retryEvery = 200 * time.Millisecond

// retryUntilOK retries a request until it succeeds, ctx is done, or Vault has evidently lost the token or the mount.
func (l *Load) retryUntilOK(ctx context.Context, what string, query func(context.Context) reply) error {
	retry := time.NewTicker(retryEvery)
	defer retry.Stop()
	why, accepted := "", time.Now()
	for {
		attempt, cancel := context.WithTimeout(ctx, l.cfg.Timeout)
		r := query(attempt)
		cancel()
		if r.outcome == history.OK {
			return nil
		}
		if ctx.Err() == nil || why == "" {
			why = r.err // keep the real error rather than the context's expiry during a retry
		}
		if !r.rejected() {
			accepted = time.Now()
		} else if l.rejected.Load() || time.Since(accepted) > 2*history.MinRejection {
			l.rejected.Store(true)
			return fmt.Errorf("reading %s at the end: %s", what, r.err)
		}
		select {
		case <-retry.C:
		case <-ctx.Done():
			return fmt.Errorf("reading %s at the end: %s", what, why)
		}
	}
}
