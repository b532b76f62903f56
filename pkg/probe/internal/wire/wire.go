// Package wire defines the protocol between the prober in the cluster and the suite: JSON over HTTP, through a
// port-forward.
package wire

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/history"
)

// Port is where the prober listens, on loopback only. Only a port-forward can reach it, so the traffic crosses only TLS
// connections.
const Port = 7070

// The paths of the control API.
const (
	PathStart   = "/start"   // POST Config; 409 when it has started already
	PathPods    = "/pods"    // PUT Pods
	PathThin    = "/thin"    // PUT Thin
	PathRecords = "/records" // GET ?after=N: Records as NDJSON
	PathSamples = "/samples" // GET ?after=N: Samples as NDJSON
	PathClock   = "/clock"   // GET Clock
	PathStop    = "/stop"    // POST: stops the load and waits for operations in flight
	PathFinal   = "/final"   // POST: stops the load and reads the final state: history.Final
	PathHealth  = "/healthz" // GET

	PathDefaultClient = "/default-client" // PUT {} starts or replaces the default client, DELETE {} stops it
)

// The default client reads a key with the default transport of vault/api.
const (
	// RouteDefaultClient is the route of its records. It is not a valid pod name.
	RouteDefaultClient = "default client"
	// DefaultClientEvery is the interval between its requests.
	DefaultClientEvery = 200 * time.Millisecond
)

// QueryTimeout is an optional parameter of PathFinal: the duration after which the prober responds with the part of
// the state that it could read. Without it, an incomplete state is an error.
const QueryTimeout = "timeout"

// Thin reduces the operations of the main stream to one in OneIn.
type Thin struct {
	OneIn int `json:"oneIn"`
}

// HeaderDropped is the number of entries preceding the response that were dropped because they were not fetched in time.
const HeaderDropped = "X-Prober-Dropped"

// maxRate limits the operations per second of a stream. A higher rate is assumed to be a mistake.
const maxRate = 100_000

// Pods maps the names of the pods to sample to their IPs.
type Pods map[string]string

// Clock is the prober's time.
type Clock struct {
	Now int64 `json:"now"` // ns since 1970
}

// Config configures the prober. Durations are in nanoseconds.
//
// A prober rejects unknown fields. New fields are omitted when empty, so that an older prober image still serves every
// load that does not need them.
type Config struct {
	// Address is the base URL of Vault for the load. Its scheme also applies to the pods.
	Address string `json:"address"`
	// CAPEM are the certificates that Vault's certificate is verified with.
	CAPEM []byte `json:"caPem"`
	// ServerName is the name that Vault's certificate must be valid for.
	ServerName string `json:"serverName"`
	// Ingress, if set, carries every stream that has no route of its own, in place of Address.
	Ingress *Ingress `json:"ingress,omitempty"`
	// PodDomain, if set, completes the name of a pod in the Host header of requests to its IP.
	PodDomain string `json:"podDomain,omitempty"`
	// Token must be allowed to read and write below Mount/data/Prefix.
	Token string `json:"token"`
	// Mount is a KV version 2 engine. Prefix is an unused path in it.
	Mount  string `json:"mount"`
	Prefix string `json:"prefix"`
	// Rate is the number of operations started per second; 0 means no load.
	Rate float64 `json:"rate"`
	// WriteShare is the fraction of operations that are writes, 0 to 1.
	WriteShare float64 `json:"writeShare"`
	// Keys is the number of keys written in rotation.
	Keys int `json:"keys"`
	// MaxInFlight limits the number of operations that wait for a response.
	MaxInFlight int `json:"maxInFlight"`
	// Timeout is how long a client waits for a response, DialTimeout how long it waits for a connection.
	Timeout     time.Duration `json:"timeout"`
	DialTimeout time.Duration `json:"dialTimeout"`
	// FreshConnections has no effect. Released programs send it, always as false.
	FreshConnections bool `json:"freshConnections"`
	// Seed determines which keys are read.
	Seed uint64 `json:"seed"`
	// Name prefixes key names, and may be empty. Probers whose records are merged must have different names.
	Name string `json:"name,omitempty"`
	// FirstClient is the lowest client number. Probers whose records are merged must use disjoint ranges.
	FirstClient int `json:"firstClient,omitempty"`
	// Streams run in addition to the registers at Address.
	Streams []Stream `json:"streams,omitempty"`

	// Pods are polled on SamplePort. The leader status is sampled at least every SampleEvery, and more often if a pod
	// responds quickly; the seal status is sampled less often. A response that takes longer than SampleTimeout counts
	// as no response. With an entire cluster on two cores, where a response takes about 2 ms, sampling three pods
	// every 10 ms used a third of a core and made failovers longer.
	Pods          Pods          `json:"pods"`
	SamplePort    int           `json:"samplePort"`
	SampleEvery   time.Duration `json:"sampleEvery"`
	SampleTimeout time.Duration `json:"sampleTimeout"`
}

// WithDefaults sets the defaults of unset fields.
func (c Config) WithDefaults() Config {
	c.Timeout = cmp.Or(c.Timeout, 2*time.Second)
	c.DialTimeout = cmp.Or(c.DialTimeout, 500*time.Millisecond)
	c.SampleEvery = cmp.Or(c.SampleEvery, 50*time.Millisecond)
	c.SampleTimeout = cmp.Or(c.SampleTimeout, 400*time.Millisecond)
	c.SamplePort = cmp.Or(c.SamplePort, 8200)
	c.WriteShare = cmp.Or(c.WriteShare, 0.5)
	for i, s := range c.Streams {
		c.Streams[i] = s.withDefaults(c)
	}
	enough := inFlightLimit(c.Rate, c.Timeout, 64)
	c.MaxInFlight = cmp.Or(c.MaxInFlight, enough)
	c.Keys = cmp.Or(c.Keys, enough)
	return c
}

// Validate checks a configuration to which the defaults have been applied.
func (c Config) Validate() error {
	if err := checkAddress(c.Address); err != nil {
		return err
	}
	if c.Ingress != nil {
		if err := checkAddress(c.Ingress.Address); err != nil {
			return fmt.Errorf("the ingress: %w", err)
		}
	}
	switch {
	case len(c.CAPEM) == 0 && !c.Plaintext():
		return errors.New("the CA certificate is missing")
	case c.Rate < 0 || c.Rate > maxRate:
		return fmt.Errorf("a rate of %g operations per second is out of range", c.Rate)
	case c.WriteShare < 0 || c.WriteShare > 1:
		return fmt.Errorf("the fraction of writes is %g, want 0 to 1", c.WriteShare)
	case c.needsToken() && (c.Token == "" || c.Mount == "" || c.Prefix == ""):
		return errors.New("the test load requires a token, a mount and a prefix")
	case c.Keys < 1 || c.MaxInFlight < 1:
		return errors.New("the number of keys and the limit of operations in flight must be at least 1")
	case c.Timeout < 0 || c.DialTimeout < 0 || c.SampleEvery < 0 || c.SampleTimeout < 0:
		return errors.New("a duration is negative")
	}
	for _, s := range c.Streams {
		if err := s.validate(); err != nil {
			return fmt.Errorf("the %s stream through %q: %w", s.Kind, s.Route, err)
		}
	}
	return nil
}

// needsToken reports whether there is any load other than logins.
func (c Config) needsToken() bool {
	return c.Rate > 0 || slices.ContainsFunc(c.Streams, func(s Stream) bool { return s.Kind != Login })
}

// Record is one operation.
type Record struct {
	// N numbers records from 1, in the order in which they ended.
	N int64 `json:"n"`
	// Due is the scheduled start time, in ns since 1970.
	Due int64 `json:"due"`
	// Aux marks an unscheduled operation: a read by which a writer learns the outcome of a write without a response.
	Aux bool `json:"aux,omitempty"`
	// Route is the route of the operation's stream; empty for Config.Address.
	Route string `json:"route,omitempty"`

	history.Op
}

// The kinds of samples.
const (
	Leader = "leader" // Value: active, standby, sealed or unreachable
	Seal   = "seal"   // Value: sealed, unsealed or unreachable
	// Gap: it is unknown for a while whether the pod was active, because a query or its response was late.
	Gap = "gap"
	// Cluster: Value is the cluster_id that an unsealed pod reports.
	Cluster = "cluster"
	// Index: Value is a pod's applied raft index, reported once per IndexEvery and whenever it decreases.
	Index = "index"
	// Term: Value is the raft term of an active pod.
	Term = "term"
	// Contention: Value is the ratio of wall time to CPU time for some work on the prober's own node. Pod is empty.
	Contention = "contention"
)

// IndexEvery is how often a raft index that grows is reported.
const IndexEvery = time.Second

// NoResponse is the detail of a sample whose request timed out.
const NoResponse = "no response in time"

// Blind is the number of sample intervals without data about a pod that make a gap.
const Blind = 5

// Sample is a change in the state that a pod reports, or a gap in sampling.
type Sample struct {
	// N numbers samples from 1.
	N int64 `json:"n"`
	// At is when the response arrived, in ns since 1970. For a pod that did not respond it is the time of the query,
	// and for a gap its start.
	At int64 `json:"at"`
	// For is how long a gap lasted, in ns; 0 for other kinds.
	For int64 `json:"for,omitempty"`
	// Pod is the sampled pod, and Kind the kind of sample.
	Pod  string `json:"pod"`
	Kind string `json:"kind"`
	// Value is the new state. Detail names the active pod that a standby reports, or the reason why there was no
	// response.
	Value  string `json:"value"`
	Detail string `json:"detail,omitempty"`
}

// Ticker is a clock that never jumps: the wall clock, read once, and the
// monotonic time that passed since.
type Ticker struct{ base time.Time }

// NewTicker starts a clock.
func NewTicker() Ticker { return Ticker{base: time.Now()} }

// Now returns ns since 1970.
func (t Ticker) Now() int64 { return t.At(time.Now()) }

// At translates an instant that has a monotonic reading.
func (t Ticker) At(at time.Time) int64 {
	return t.base.UnixNano() + int64(at.Sub(t.base))
}

// The error of an operation starts with StatusPrefix if a server responded. Otherwise it contains TimeoutMark if the
// prober stopped waiting. Released probers send both, so they must not change.
const StatusPrefix, TimeoutMark = "HTTP ", "timeout"
