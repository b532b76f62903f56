// Package sample polls every Vault pod for its state: active or standby, sealed or unsealed. It connects to the pod
// IPs, bypassing the Service, and reports only changes and gaps in its knowledge.
package sample

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/transport"
	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// The states of a pod.
const (
	Active      = "active"
	Standby     = "standby"
	Sealed      = "sealed"
	Unsealed    = "unsealed"
	Unreachable = "unreachable"
)

// Sampler samples a set of pods that may change while it runs.
type Sampler struct {
	cfg   wire.Config
	clock wire.Ticker
	emit  func(wire.Sample)
	tls   *tls.Config

	sealEvery time.Duration

	mu         sync.Mutex
	ctx        context.Context // set by Run
	pods       wire.Pods
	loops      map[string]loop
	states     map[string]map[string]state // pod, kind
	known      map[string]int64            // until when it is known whether a pod is active
	index      map[string]appliedIndex     // by pod
	hosts      map[string]string           // by pod, the host name in its responses
	lastChange time.Time                   // of any pod's state
	wg         sync.WaitGroup
}

type loop struct {
	ip   string
	stop context.CancelFunc
}

type state struct{ value, detail string }

// New prepares a sampler; emit may be called from many goroutines.
func New(cfg wire.Config, clock wire.Ticker, emit func(wire.Sample)) (*Sampler, error) {
	roots, err := cfg.Roots()
	if err != nil {
		return nil, err
	}
	return &Sampler{
		cfg: cfg, clock: clock, emit: emit, pods: cfg.Pods, sealEvery: max(cfg.SampleEvery, sealEvery),
		tls:    &tls.Config{RootCAs: roots, ServerName: cfg.ServerName, MinVersion: tls.VersionTLS12},
		loops:  map[string]loop{},
		states: map[string]map[string]state{},
		known:  map[string]int64{},
		index:  map[string]appliedIndex{},
		hosts:  map[string]string{},
	}, nil
}

// Run samples until ctx is done.
func (s *Sampler) Run(ctx context.Context) {
	s.mu.Lock()
	s.ctx = ctx
	s.reconcile()
	s.mu.Unlock()
	<-ctx.Done()
	s.wg.Wait()
}

// IsStandby reports whether a pod's last response was that of a standby.
func (s *Sampler) IsStandby(pod string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.states[pod][wire.Leader].value == Standby
}

// SetPods replaces the set of pods. A removed pod counts as unreachable. A pod whose IP changed is queried at the new
// one.
func (s *Sampler) SetPods(pods wire.Pods) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pods = pods
	if s.ctx != nil && s.ctx.Err() == nil {
		s.reconcile()
	}
}

func (s *Sampler) reconcile() {
	for name, l := range s.loops {
		ip, wanted := s.pods[name]
		if wanted && ip == l.ip {
			continue
		}
		l.stop()
		delete(s.loops, name)
		delete(s.hosts, name) // the host name may differ on another node
		if !wanted {
			at := s.clock.Now()
			s.set(at, name, wire.Leader, state{Unreachable, history.PodGone})
			s.set(at, name, wire.Seal, state{Unreachable, history.PodGone})
			delete(s.known, name)
		}
	}
	for name, ip := range s.pods {
		if _, running := s.loops[name]; running || ip == "" {
			continue
		}
		ctx, stop := context.WithCancel(s.ctx)
		s.loops[name] = loop{ip: ip, stop: stop}
		s.wg.Go(func() { s.watch(ctx, name, ip) })
	}
}

// set records a state, and emits it if it is new. The caller holds s.mu.
func (s *Sampler) set(at int64, pod, kind string, now state) (isNew bool) {
	if s.states[pod] == nil {
		s.states[pod] = map[string]state{}
	}
	old, known := s.states[pod][kind]
	// The reason why a pod is unreachable may change with every sample, but it is the same state.
	if known && (old == now || (old.value == now.value && now.value == Unreachable)) {
		return false
	}
	s.states[pod][kind], s.lastChange = now, time.Now()
	s.emit(wire.Sample{At: at, Pod: pod, Kind: kind, Value: now.value, Detail: now.detail})
	return true
}

// watch polls one pod at one IP, with one query of each kind in flight at a time.
func (s *Sampler) watch(ctx context.Context, pod, ip string) {
	dialer := &net.Dialer{Timeout: s.cfg.SampleTimeout, KeepAlive: -1}
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		return dialer.DialContext(ctx, network, net.JoinHostPort(ip, strconv.Itoa(s.cfg.SamplePort)))
	}
	podTransport := &transport.Transport{Dial: dial, TLS: s.tls, HandshakeTimeout: s.cfg.SampleTimeout}
	defer podTransport.CloseIdleConnections()
	client := &http.Client{Transport: podTransport, CheckRedirect: func(*http.Request, []*http.Request) error {
		return http.ErrUseLastResponse
	}}
	base := s.cfg.PodURL(pod, ip) + "/v1/sys/"
	changed := make(chan struct{}, 1)
	var both sync.WaitGroup
	for _, q := range []query{
		{kind: wire.Leader, url: base + "leader", every: s.cfg.SampleEvery, changed: changed},
		{kind: wire.Seal, url: base + "seal-status", every: s.sealEvery, atOnce: changed},
		{kind: wire.Term, url: base + "storage/raft/autopilot/state", every: max(s.cfg.SampleEvery, termEvery)},
	} {
		both.Go(func() {
			timer := time.NewTimer(0)
			defer timer.Stop()
			for {
				select {
				case <-timer.C:
				case <-q.atOnce:
				case <-ctx.Done():
					return
				}
				began := time.Now()
				s.query(ctx, client, pod, q)
				took := time.Since(began)
				if s.steady() {
					timer.Reset(steadyFactor*q.every - took)
				} else {
					timer.Reset(q.next(took) - took)
				}
			}
		})
	}
	both.Wait()
}

// steadyFactor lengthens every interval while the cluster is steady. Each query costs Vault CPU time, and a leader is
// seen to fail or step down well before its successor is active.
const steadyFactor = 5

// steady reports whether one pod is active, and no state has changed for a second.
func (s *Sampler) steady() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	active := 0
	for _, states := range s.states {
		if states[wire.Leader].value == Active {
			active++
		}
	}
	return active == 1 && time.Since(s.lastChange) > time.Second
}

// sealEvery is the interval between seal status queries while a pod's leader status is unchanged. With high
// availability the leader status changes with the seal, which triggers an immediate query.
const sealEvery = 250 * time.Millisecond

// termEvery is the interval between raft term queries to an active pod. The term changes only in an election.
const termEvery = time.Second

// query is a request that is repeated, with an interval of at most every.
type query struct {
	kind, url string
	every     time.Duration
	// changed is notified when the response changes. atOnce triggers the query early.
	changed chan<- struct{}
	atOnce  <-chan struct{}
}

const (
	// fastest is the shortest interval between leader queries.
	fastest = 10 * time.Millisecond
	// latencyFactor is the ratio of the query interval to the last response time. On a machine that is busy with the
	// failover itself, the prober must not slow it down.
	latencyFactor = 25
)

// next returns the time from the start of one query to the start of the next.
func (q query) next(took time.Duration) time.Duration {
	if q.kind != wire.Leader {
		return q.every
	}
	return min(q.every, max(fastest, latencyFactor*took))
}

// query sends one query to a pod and records the result.
func (s *Sampler) query(ctx context.Context, client *http.Client, pod string, q query) {
	if q.kind == wire.Term {
		s.queryTerm(ctx, client, pod, q)
		return
	}
	requestedAt := s.clock.Now()
	got, err := s.answer(ctx, client, pod, q)
	answered := s.clock.Now()
	at := answered
	if err != nil {
		// The pod became unreachable no later than this query.
		got, at = podStatus{state: state{Unreachable, short(err)}}, requestedAt
		client.CloseIdleConnections()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	// A query that was canceled by the end of Run or by an IP change has no result.
	if ctx.Err() != nil {
		return
	}
	if q.kind == wire.Leader {
		s.follow(pod, at, answered, got.state.value != s.states[pod][wire.Leader].value)
	}
	if s.set(at, pod, q.kind, got.state) {
		select {
		case q.changed <- struct{}{}:
		default: // already notified, or no listener
		}
	}
	if got.cluster != "" {
		s.set(at, pod, wire.Cluster, state{value: got.cluster})
	}
	if got.index > 0 {
		s.recordIndex(at, pod, got.index)
	}
}

// follow records that a pod's role is known between from and until, and reports the preceding gap if it is long enough.
// The interval of a steady cluster is a gap only if the role changed in it. The caller holds s.mu.
func (s *Sampler) follow(pod string, from, until int64, changed bool) {
	last, before := s.known[pod]
	limit := (wire.Blind + steadyFactor) * s.cfg.SampleEvery
	if changed {
		limit = (steadyFactor - 1) * s.cfg.SampleEvery
	}
	if gap := from - last; before && gap > int64(limit) {
		s.emit(wire.Sample{At: last, For: gap, Pod: pod, Kind: wire.Gap})
	}
	s.known[pod] = until
}

// podStatus is a parsed response.
type podStatus struct {
	state   state
	cluster string // cluster ID, if reported
	index   uint64 // applied raft index, if reported
}

// answer queries sys/leader or sys/seal-status and parses the response.
func (s *Sampler) answer(ctx context.Context, client *http.Client, pod string, q query) (podStatus, error) {
	status, body, err := s.get(ctx, client, pod, q)
	if err != nil {
		return podStatus{}, err
	}
	if q.kind == wire.Seal {
		return sealState(status, body)
	}
	return s.leaderState(status, body)
}

// get queries one pod. It returns an error if another pod responds.
func (s *Sampler) get(ctx context.Context, client *http.Client, pod string, q query) (status int, body []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.SampleTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, q.url, http.NoBody)
	if err != nil {
		return 0, nil, err
	}
	if q.kind == wire.Term { // this endpoint requires authentication
		req.Header.Set("X-Vault-Token", s.cfg.Token)
	}
	resp, err := client.Do(req)
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close()
	if body, err = io.ReadAll(io.LimitReader(resp.Body, 16<<10)); err != nil {
		return 0, nil, err
	}
	if host := resp.Header.Get("X-Vault-Hostname"); host != "" && !s.belongs(pod, host) {
		return 0, nil, fmt.Errorf("the response came from %s instead", host)
	}
	return resp.StatusCode, body, nil
}

func sealState(status int, body []byte) (podStatus, error) {
	var got struct {
		Sealed      *bool  `json:"sealed"`
		Initialized bool   `json:"initialized"`
		Cluster     string `json:"cluster_id"`
	}
	if err := json.Unmarshal(body, &got); err != nil || got.Sealed == nil {
		return podStatus{}, fmt.Errorf("sys/seal-status returned HTTP %d", status)
	}
	switch {
	case *got.Sealed && !got.Initialized:
		return podStatus{state: state{Sealed, timeline.NotInitialized}}, nil
	case *got.Sealed:
		return podStatus{state: state{value: Sealed}}, nil
	default:
		return podStatus{state: state{value: Unsealed}, cluster: got.Cluster}, nil
	}
}

func (s *Sampler) leaderState(status int, body []byte) (podStatus, error) {
	var got struct {
		// HA is always there. OpenBao leaves the others out if they are empty.
		HA      *bool    `json:"ha_enabled"`
		IsSelf  bool     `json:"is_self"`
		Address string   `json:"leader_address"`
		Applied uint64   `json:"raft_applied_index"`
		Errors  []string `json:"errors"`
	}
	err := json.Unmarshal(body, &got)
	switch {
	case err == nil && got.HA != nil && (got.IsSelf || !*got.HA): // a standalone Vault reports no leader
		return podStatus{state: state{value: Active}, index: got.Applied}, nil
	case err == nil && got.HA != nil && got.Address == "":
		return podStatus{state: state{Standby, "knows no active"}, index: got.Applied}, nil
	case err == nil && got.HA != nil:
		return podStatus{state: state{Standby, "knows " + s.podAt(got.Address)}, index: got.Applied}, nil
	case strings.Contains(strings.Join(got.Errors, " "), "sealed"):
		return podStatus{state: state{value: Sealed}}, nil
	default:
		return podStatus{}, fmt.Errorf("sys/leader returned HTTP %d", status)
	}
}

// podAt names the pod behind an API address: https://vault-0.vault-internal:8200
// or https://10.0.0.1:8200.
func (s *Sampler) podAt(address string) string {
	u, err := url.Parse(address)
	if err != nil || u.Hostname() == "" {
		return address
	}
	host := u.Hostname()
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, ip := range s.pods {
		if ip == host {
			return name
		}
	}
	if net.ParseIP(host) != nil {
		return host
	}
	return firstLabel(host)
}

// short omits the URL from an error, since it only repeats the pod and the query.
func short(err error) string {
	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		err = wrapped.Err
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return wire.NoResponse
	}
	return err.Error()
}
