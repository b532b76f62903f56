package conformance

import (
	"context"
	"errors"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// Traffic is the client load that runs until the end of the run. It sends requests through the active Service,
// directly to each pod, and from outside the cluster, and it watches pod labels and endpoints.
type Traffic struct {
	// Apart is true if Vault runs on other machines than the prober. CPU starvation of the prober then does not
	// explain a slow Vault. The nodes of a kind cluster share one machine.
	Apart bool
	Load
}

// Load controls the running [Traffic], and returns its operations.
type Load interface {
	// Rate returns the scheduled number of key reads and writes per second through the Service. Outages are computed
	// from these operations.
	Rate() float64
	// RateDuring returns the lowest value that Rate had during a span.
	RateDuring(span timeline.Span) float64
	// ReduceRate lowers that load to one in n operations; 1 restores the rate that fits the machine. Use it in a check
	// that generates so much load of its own that a small machine cannot sustain both.
	ReduceRate(ctx context.Context, n int) error
	// Shed reduces the load to a fifth of its lowest rate while an overloaded machine recovers. restore returns to the lowest
	// rate, because the machine did not sustain the previous one. A failed request leaves the rate as it was.
	Shed(ctx context.Context) (restore func())
	// Flow waits for d while the load runs.
	Flow(ctx context.Context, d time.Duration) error
	// Sync waits until the timeline contains every event up to now.
	Sync(ctx context.Context) error
	// Lateness returns the longest delay with which the prober started an operation between from and to. Such a delay is
	// caused by CPU starvation of the prober, not by Vault.
	Lateness(from, to time.Time) time.Duration
	// Expired returns an error if Vault had rejected the load's token as expired by the given time. Failed requests
	// after that are not an outage of Vault.
	Expired(by time.Time) error
	// Ops returns the key reads and writes through the Service that have completed so far.
	Ops() []history.Op
	// Operations returns the completed operations of every kind and route, in order of completion for each route.
	Operations() []probe.Operation
	// Latencies returns the latencies during a fault, for every kind of operation and route.
	Latencies(span timeline.Span) []probe.Around
	// DefaultClient returns the outages of that client between from and to.
	DefaultClient(from, to time.Time) probe.ClientOutages
	// ResetDefaultClient gives the client with vault/api's default transport new connections, so that a trial does not
	// inherit a dead one.
	ResetDefaultClient(ctx context.Context) error
	// StopDefaultClient stops that client, whose requests would only add load between trials.
	StopDefaultClient(ctx context.Context) error
	// WriteTo writes a key directly to one pod, bypassing the Service, with the load's token. It returns nil if the pod
	// acknowledged the write. Any error other than ErrNotSent means that the pod received the request and did not
	// acknowledge it.
	WriteTo(ctx context.Context, pod, key string) error
	// Final stops the load, saves the history of all operations, and reads the final state of every key and journal.
	// If only that state is incomplete, it returns the history and a state in which Unread is set, along with the error.
	Final(ctx context.Context) ([]history.Op, history.Final, error)
}

// ErrNotSent means that a request never reached the pod, so nothing can be concluded about the pod.
var ErrNotSent = errors.New("the request was not sent")

// Contention returns the prober's estimate of the factor by which CPU starvation slowed Vault down. It returns 1 if
// t.Apart is true.
func (t *Traffic) Contention(events []timeline.Event, from, to time.Time) float64 {
	if t != nil && t.Apart {
		return 1
	}
	return timeline.MeanContention(events, from, to)
}
