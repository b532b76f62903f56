package probe

import (
	"context"
	"encoding/json"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/agent"
	"github.com/vaultproof/vaultproof/pkg/probe/internal/fakevault"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// local runs a prober in this process instead of a pod. Only the pod and the port-forward are faked.
func local(t *testing.T, opts Options, port int) (*Prober, *fake.Clientset) {
	t.Helper()
	server := httptest.NewServer(agent.New(t.Context(), slog.New(slog.DiscardHandler)).Handler())
	t.Cleanup(server.Close)
	opts.RunID = "run-1"
	opts = opts.withDefaults()
	cfg, err := opts.config()
	if err != nil {
		t.Fatal(err)
	}
	// With the default timeout, a slow machine reports a healthy pod as unreachable and misses its state.
	cfg.SamplePort, cfg.SampleTimeout = port, time.Minute
	client := fake.NewClientset()
	_, err = helpers(client, opts.Namespace).CreatePod(t.Context(), &corev1.Pod{Name: "prober-x"})
	if err != nil {
		t.Fatal(err)
	}
	dial := reach(server.Listener.Addr().String())
	p := &Prober{opts: opts, client: client, pod: "prober-x", link: newLink(dial, func() {}), pods: make(chan map[string]string, 1)}
	p.link.http.Transport = &breakable{RoundTripper: p.link.http.Transport}
	if err := p.begin(t.Context(), cfg); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Stop(context.WithoutCancel(t.Context())) })
	return p, client
}

// reach returns a dial function that always connects to address.
func reach(address string) func(ctx context.Context, _, _ string) (net.Conn, error) {
	return func(ctx context.Context, _, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "tcp", address)
	}
}

func portOf(t *testing.T, address string) int {
	t.Helper()
	u, err := url.Parse(address)
	if err != nil {
		t.Fatal(err)
	}
	port, err := strconv.Atoi(u.Port())
	if err != nil {
		t.Fatal(err)
	}
	return port
}

func TestProberFromStartToStop(t *testing.T) {
	vault := fakevault.New("vault-0")
	defer vault.Close()
	log := timeline.New(nil)
	p, client := local(t, Options{
		Address: vault.URL, CA: vault.CA(), ServerName: fakevault.ServerName, Token: fakevault.Token, Rate: 200, Log: log,
		Pods: map[string]string{"vault-0": "127.0.0.1"},
		// On a slow machine operations must wait, not fail.
		Timeout: time.Minute, DialTimeout: time.Minute, Keys: 1000,
	}, portOf(t, vault.URL))

	count := func(kind timeline.Kind, value string) int {
		n := 0
		for _, e := range log.Events() {
			if e.Kind == kind && (value == "" || e.Value == value) {
				n++
			}
		}
		return n
	}
	testutil.Eventually(t, "operations before the fault", func() bool { return count(timeline.Operation, "vault-0") > 100 })
	// The two states are sampled separately, so one does not imply the other.
	testutil.Eventually(t, "an active, unsealed pod", func() bool { return count(timeline.Leader, "active") > 0 && count(timeline.Seal, "unsealed") > 0 })

	sealed := bracket(p, func() { vault.Become(true, true, "") })
	testutil.Eventually(t, "a sealed pod", func() bool { return count(timeline.Seal, "sealed") > 0 })
	testutil.Eventually(t, "half a second of failures", func() bool {
		m := Measure(log.Events(), sealed.after, time.Now())
		return m.Total-m.OK >= 100
	})
	unsealed := bracket(p, func() { vault.Become(true, false, "") })
	testutil.Eventually(t, "an unsealed pod", func() bool { return count(timeline.Seal, "unsealed") > 1 })
	testutil.Eventually(t, "the end of the outage", func() bool { return recovered(log.Events(), sealed, unsealed, 200) })

	p.SetPods(map[string]string{"vault-1": "127.0.0.1"}) // the server identifies itself as vault-0
	testutil.Eventually(t, "another pod to be sampled", func() bool {
		return slices.ContainsFunc(log.Events(), func(e timeline.Event) bool {
			return e.Kind == timeline.Leader && e.Subject == "vault-1" && e.Value == "unreachable"
		})
	})

	final, err := p.Final(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := p.Err(); err != nil {
		t.Error(err)
	}
	if pods, err := client.CoreV1().Pods(DefaultNamespace).List(t.Context(), metav1.ListOptions{}); err != nil || len(pods.Items) != 0 {
		t.Errorf("the prober's pod is left behind (%v)", err)
	}

	// Every operation of the schedule is there: one each 5 ms.
	var previous time.Time
	for _, e := range log.Events() {
		if e.Kind != timeline.Operation {
			continue
		}
		if gap := e.At.Sub(previous); !previous.IsZero() && gap != 5*time.Millisecond {
			t.Fatalf("an operation was due %s after the one before, want 5 ms", gap)
		}
		previous = e.At
	}
	if n := len(p.Ops()); n < count(timeline.Operation, "") {
		t.Errorf("%d operations in the history, %d in the timeline", n, count(timeline.Operation, ""))
	}
	// A slow success just before the seal starts the outage too.
	if w := checkOutage(t, log.Events(), sealed, unsealed); !strings.Contains(w.FirstError, "Vault is sealed") && !strings.Contains(w.FirstError, " took ") {
		t.Errorf("the first error is %q", w.FirstError)
	}
	for _, op := range operationsIn(log.Events(), time.Time{}, time.Now()) {
		whileSealed := op.end.After(sealed.before) && op.due.Before(unsealed.after)
		if !op.event.OK && (!whileSealed || !strings.Contains(op.event.Detail, "Vault is sealed")) {
			t.Fatalf("an operation failed, but not because of the seal: %+v", op.event)
		}
	}
	if losses := history.Lost(p.Ops(), final); len(losses) > 0 {
		t.Errorf("lost %v", losses)
	}
	result, err := history.Linearizable(t.Context(), p.Ops())
	if err != nil || !result.OK {
		t.Errorf("the history is %s: %s (%v)", result.Verdict, result.Info, err)
	}
	text, err := json.Marshal(log.Events())
	if err != nil || strings.Contains(string(text), fakevault.Token) {
		t.Errorf("the token is in the timeline (%v)", err)
	}
}

func TestAProberThatDies(t *testing.T) {
	vault := fakevault.New("vault-0")
	defer vault.Close()
	p, _ := local(t, Options{
		Address: vault.URL, CA: vault.CA(), ServerName: fakevault.ServerName, Token: fakevault.Token, Log: timeline.New(nil),
	}, portOf(t, vault.URL))
	p.link.http.Transport.(*breakable).broken.Store(true)
	testutil.Eventually(t, "the loss to be seen", func() bool { return p.collector.problem(time.Now().Add(time.Minute)) != nil })
	if err := p.collector.problem(time.Now()); err != nil {
		t.Errorf("a short interruption is already reported: %v", err)
	}
	if err := p.Stop(t.Context()); err == nil || !strings.Contains(err.Error(), "final records") {
		t.Errorf("stopping a dead prober returned %v, want an error about missing records", err)
	}
}

// breakable is a transport that fails every request once it is broken.
type breakable struct {
	http.RoundTripper
	broken atomic.Bool
}

func (b *breakable) RoundTrip(r *http.Request) (*http.Response, error) {
	if b.broken.Load() {
		return nil, context.DeadlineExceeded
	}
	return b.RoundTripper.RoundTrip(r)
}

func TestInvalidOptions(t *testing.T) {
	good := Options{
		RunID: "r", Address: "https://vault:8200", CA: []byte("pem"), Token: "t", Log: timeline.New(nil),
	}
	if _, err := good.withDefaults().config(); err != nil {
		t.Fatal(err)
	}
	for want, change := range map[string]func(*Options){
		"run ID":     func(o *Options) { o.RunID = "" },
		"timeline":   func(o *Options) { o.Log = nil },
		"https":      func(o *Options) { o.Address = "tcp://vault:8200" },
		"CA":         func(o *Options) { o.CA = nil },
		"token":      func(o *Options) { o.Token = "" },
		"writes":     func(o *Options) { o.WriteShare = 2 },
		"negative":   func(o *Options) { o.Timeout = -1 },
		"rate":       func(o *Options) { o.Rate = 1e9 },
		"at least 1": func(o *Options) { o.Keys = -1 },
	} {
		opts := good
		change(&opts)
		if _, err := opts.withDefaults().config(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got error %v, want %q", err, want)
		}
	}
	sampling := good
	sampling.Rate, sampling.Token = -1, ""
	if cfg, err := sampling.withDefaults().config(); err != nil || cfg.Rate != 0 {
		t.Errorf("a sampling-only configuration is rejected: %v", err)
	}
}
