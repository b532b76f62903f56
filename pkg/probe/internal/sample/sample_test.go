package sample

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/fakevault"
	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// bench is a sampler of one server that poses as vault-0.
type bench struct {
	t       *testing.T
	server  *fakevault.Server
	sampler *Sampler
	mu      sync.Mutex
	samples []wire.Sample
}

// testTimeout bounds everything that a test does not expect to time out. A machine that is compiling other tests can
// stall for several hundred milliseconds.
const testTimeout = 30 * time.Second

func newBench(t *testing.T, changes ...func(*wire.Config)) *bench {
	t.Helper()
	server := fakevault.New("vault-0")
	t.Cleanup(server.Close)
	u, err := url.Parse(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	port, err := strconv.Atoi(u.Port())
	if err != nil {
		t.Fatal(err)
	}
	cfg := wire.Config{
		Address: server.URL, CAPEM: server.CA(), ServerName: fakevault.ServerName, Token: fakevault.Token, SamplePort: port,
		SampleEvery: 10 * time.Millisecond, SampleTimeout: testTimeout, Pods: wire.Pods{"vault-0": u.Hostname()},
	}
	for _, change := range changes {
		change(&cfg)
	}
	b := &bench{t: t, server: server}
	b.sampler, err = New(cfg, wire.NewTicker(), func(s wire.Sample) {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.samples = append(b.samples, s)
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var done sync.WaitGroup
	done.Go(func() { b.sampler.Run(ctx) })
	t.Cleanup(func() { cancel(); done.Wait() })
	return b
}

// until waits for a condition to hold.
func (b *bench) until(what string, holds func() bool) {
	b.t.Helper()
	if !testutil.Within(testTimeout, holds) {
		b.t.Fatalf("timed out waiting for %s; the last samples are %+v and %+v", what, b.last(wire.Leader), b.last(wire.Seal))
	}
}

// await waits until the last sample of a kind has a value, and returns it.
func (b *bench) await(kind, value string) (last wire.Sample) {
	b.t.Helper()
	b.until(kind+" "+value, func() bool {
		last = b.last(kind)
		return last.Value == value
	})
	return last
}

func (b *bench) last(kind string) wire.Sample {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, v := range slices.Backward(b.samples) {
		if v.Kind == kind {
			return v
		}
	}
	return wire.Sample{}
}

// gap reports whether a gap of at least the given length was emitted.
func (b *bench) gap(atLeast time.Duration) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.ContainsFunc(b.samples, func(s wire.Sample) bool { return s.Kind == wire.Gap && s.For >= int64(atLeast) })
}

// count returns the number of samples, excluding gaps, which a busy machine can cause.
func (b *bench) count() (n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, s := range b.samples {
		if s.Kind != wire.Gap {
			n++
		}
	}
	return n
}

func TestChangesAreReportedOnce(t *testing.T) {
	b := newBench(t)
	b.await(wire.Leader, Active)
	b.await(wire.Seal, Unsealed)
	before, requests := b.count(), b.server.Requests()
	b.until("two dozen queries", func() bool { return b.server.Requests() >= requests+24 })
	if n := b.count() - before; n > 0 {
		t.Errorf("in a steady state %d samples were reported, want none", n)
	}
	b.server.Become(false, false, "https://vault-1.vault-internal.vault.svc:8200")
	if s := b.await(wire.Leader, Standby); s.Detail != "knows vault-1" || s.Pod != "vault-0" {
		t.Errorf("a standby is reported as %+v", s)
	}
	b.server.Become(false, false, "")
	b.until("a standby that lost its active", func() bool { return b.last(wire.Leader).Detail == "knows no active" })
	b.server.Become(false, true, "")
	b.await(wire.Leader, Sealed)
	b.await(wire.Seal, Sealed)
}

// A pod of the hardened stack is sealed for a fifth of a second when it starts.
func TestLeaderChangeTriggersASealQuery(t *testing.T) {
	b := newBench(t, func(c *wire.Config) { c.Pods = nil })
	b.sampler.sealEvery = time.Hour
	b.sampler.SetPods(wire.Pods{"vault-0": "127.0.0.1"})
	b.await(wire.Seal, Unsealed)
	b.await(wire.Leader, Active)
	b.server.Become(false, true, "")
	b.await(wire.Seal, Sealed)
	b.server.Become(false, false, "")
	b.await(wire.Seal, Unsealed)
}

func TestUnreachableIsDatedFromTheQuery(t *testing.T) {
	b := newBench(t, func(c *wire.Config) { c.SampleTimeout = 200 * time.Millisecond })
	b.await(wire.Leader, Active)
	resume := b.server.Stall()
	s := b.await(wire.Leader, Unreachable)
	if ago := (b.sampler.clock.Now() - s.At) / 1e6; ago < 199 {
		t.Errorf("a pod that timed out after 200 ms has been unreachable for %d ms, want since the query", ago)
	}
	resume()
	b.await(wire.Leader, Active)
	b.await(wire.Seal, Unsealed)
}

func TestPodsComeAndGo(t *testing.T) {
	b := newBench(t)
	b.await(wire.Leader, Active)
	b.sampler.SetPods(wire.Pods{})
	if s := b.await(wire.Leader, Unreachable); s.Detail != "the pod is gone" {
		t.Errorf("a pod that is gone is reported as %+v", s)
	}
	b.await(wire.Seal, Unreachable)
	b.sampler.SetPods(wire.Pods{"vault-0": "127.0.0.1"})
	b.await(wire.Leader, Active)
	b.sampler.SetPods(wire.Pods{"vault-0": "127.0.0.2"}) // the server does not listen on this address
	if s := b.await(wire.Leader, Unreachable); s.Detail == "" {
		t.Errorf("no reason for an unreachable pod: %+v", s)
	}
}

func TestInvalidResponsesCountAsUnreachable(t *testing.T) {
	b := newBench(t)
	b.await(wire.Leader, Active)
	b.server.Rename("vault-7")
	if s := b.await(wire.Leader, Unreachable); !strings.Contains(s.Detail, "vault-7") {
		t.Errorf("another pod at the same IP is reported as %+v", s)
	}
	b.server.Rename("vault-0")
	b.await(wire.Leader, Active)
	for name, f := range map[string]http.HandlerFunc{
		"an error":    func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) },
		"no JSON":     func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("hello")) },
		"another API": func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("{}")) },
	} {
		b.server.Intercept(f)
		b.await(wire.Leader, Unreachable)
		b.await(wire.Seal, Unreachable)
		b.server.Intercept(nil)
		b.await(wire.Leader, Active)
		b.await(wire.Seal, Unsealed)
		_ = name
	}
}

func TestOnlyTheRightCertificateCounts(t *testing.T) {
	b := newBench(t, func(c *wire.Config) { c.ServerName = "vault.test" })
	if s := b.await(wire.Leader, Unreachable); !strings.Contains(s.Detail, "certificate") {
		t.Errorf("a server with another name is reported as %+v", s)
	}
}

func TestAddressesNamePods(t *testing.T) {
	s := &Sampler{pods: wire.Pods{"vault-2": "10.0.0.2"}}
	for address, want := range map[string]string{
		"https://10.0.0.2:8200":               "vault-2",
		"https://10.0.0.3:8200":               "10.0.0.3",
		"https://vault-1.vault-internal:8200": "vault-1",
		"https://[fd00::1]:8200":              "fd00::1",
		"nonsense":                            "nonsense",
	} {
		if got := s.podAt(address); got != want {
			t.Errorf("%s is %q, want %q", address, got, want)
		}
	}
}

// The state before a late response is unknown, whatever the response contains. An observed timeout is not a gap.
func TestALateResponseLeavesAGap(t *testing.T) {
	b := newBench(t)
	b.await(wire.Leader, Active)
	b.server.Intercept(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/sys/leader" {
			<-time.After(150 * time.Millisecond)
		}
	})
	b.until("the gap before a late answer", func() bool { return b.gap(150 * time.Millisecond) })
	if s := b.last(wire.Leader); s.Value != Active {
		t.Errorf("the pod counts as %s after an answer that it is active", s.Value)
	}
}

func TestGaps(t *testing.T) {
	var got []wire.Sample
	s := &Sampler{
		cfg: wire.Config{SampleEvery: 10 * time.Millisecond}, emit: func(s wire.Sample) { got = append(got, s) },
		known: map[string]int64{}, loops: map[string]loop{}, states: map[string]map[string]state{}, clock: wire.NewTicker(),
	}
	ms := func(n int64) int64 { return n * int64(time.Millisecond) }
	s.follow("vault-0", ms(1000), ms(1000), true)  // the first sample has no gap before it
	s.follow("vault-0", ms(1050), ms(1050), false) // the interval of a steady cluster
	s.follow("vault-0", ms(1060), ms(1460), true)  // unreachable from the query to the timeout
	s.follow("vault-0", ms(1470), ms(1470), true)
	if len(got) != 0 {
		t.Fatalf("there are the gaps %+v", got)
	}
	s.follow("vault-1", ms(1800), ms(1800), true)
	s.follow("vault-0", ms(1520), ms(1520), true) // the role changed at some point of the interval
	s.follow("vault-0", ms(1621), ms(1621), false)
	want := []wire.Sample{
		{At: ms(1470), For: ms(50), Pod: "vault-0", Kind: wire.Gap}, {At: ms(1520), For: ms(101), Pod: "vault-0", Kind: wire.Gap},
	}
	if !slices.Equal(got, want) {
		t.Errorf("gaps %+v, want %+v", got, want)
	}
}

func TestOnlyOneUnchangedLeaderIsSteady(t *testing.T) {
	for name, c := range map[string]struct {
		roles     []string
		unchanged time.Duration
		want      bool
	}{
		"one leader":    {[]string{Active, Standby, Unreachable}, time.Minute, true},
		"recent change": {[]string{Active, Standby}, -time.Minute, false},
		"an election":   {[]string{Unreachable, Standby}, time.Minute, false},
		"two leaders":   {[]string{Active, Active}, time.Minute, false},
	} {
		s := &Sampler{states: map[string]map[string]state{}, lastChange: time.Now().Add(-c.unchanged)}
		for i, role := range c.roles {
			s.states[strconv.Itoa(i)] = map[string]state{wire.Leader: {value: role}}
		}
		if got := s.steady(); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}

func TestLeaderState(t *testing.T) {
	for name, c := range map[string]struct{ body, want string }{
		"active":             {`{"ha_enabled":true,"is_self":true,"leader_address":"https://vault-0:8200"}`, Active},
		"standby":            {`{"ha_enabled":true,"is_self":false,"leader_address":"https://vault-0:8200"}`, Standby},
		"standby of OpenBao": {`{"ha_enabled":true,"leader_address":"https://vault-0:8200"}`, Standby},
		"standalone":         {`{"ha_enabled":false,"is_self":false,"leader_address":""}`, Active},
		"sealed":             {`{"errors":["Vault is sealed"]}`, Sealed},
	} {
		if got, err := new(Sampler).leaderState(http.StatusOK, []byte(c.body)); err != nil || got.state.value != c.want {
			t.Errorf("%s: %+v (%v), want %s", name, got.state, err, c.want)
		}
	}
	if got, err := new(Sampler).leaderState(http.StatusOK, []byte(`{}`)); err == nil {
		t.Errorf("an empty response is parsed as %+v", got.state)
	}
}

// BenchmarkSample measures the cost of one query, including the response of a server in the same process: ns/op is CPU
// time on one core.
func BenchmarkSample(b *testing.B) {
	server := fakevault.New("vault-0")
	defer server.Close()
	s, err := New(wire.Config{CAPEM: server.CA(), ServerName: fakevault.ServerName, SampleEvery: time.Hour, SampleTimeout: testTimeout},
		wire.NewTicker(), func(wire.Sample) {})
	if err != nil {
		b.Fatal(err)
	}
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: s.tls}}
	q := query{kind: wire.Leader, url: server.URL + "/v1/sys/leader"}
	before := testutil.CPUTime(b)
	for b.Loop() {
		s.query(b.Context(), client, "vault-0", q)
	}
	spent := testutil.CPUTime(b) - before
	if got := s.states["vault-0"][wire.Leader].value; got != Active {
		b.Fatalf("the server reports %s", got)
	}
	b.ReportMetric(float64(spent.Microseconds())/float64(b.N), "cpu-us/sample")
}

// A pod that responds quickly is queried often, and no pod less often than configured.
func TestNext(t *testing.T) {
	const every = 50 * time.Millisecond
	for took, want := range map[time.Duration]time.Duration{
		100 * time.Microsecond: fastest, time.Millisecond: latencyFactor * time.Millisecond, 10 * time.Millisecond: every,
	} {
		if got := (query{kind: wire.Leader, every: every}).next(took); got != want {
			t.Errorf("after a response in %s the next query is sent in %s, want %s", took, got, want)
		}
	}
	if got := (query{kind: wire.Seal, every: every}).next(0); got != every {
		t.Errorf("the seal status is queried every %s, want %s", got, every)
	}
}
