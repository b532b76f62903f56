package probe

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/fakevault"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// every enables every kind of operation.
func every(opts Options) Options {
	opts.Rate, opts.Mix = 100, Mix{Registers: 60, Journals: 10, Transit: 10, Tokens: 10, Leases: 10}
	opts.Engines = Engines{Transit: "transit", SSH: "ssh"}
	opts.Log = timeline.New(nil)
	return opts
}

// kinds counts successful and failed operations by kind.
func kinds(ops []Operation) (good, failed map[history.Kind]int) {
	good, failed = map[history.Kind]int{}, map[history.Kind]int{}
	for _, o := range ops {
		if o.Outcome == history.OK {
			good[o.Kind]++
		} else {
			failed[o.Kind]++
		}
	}
	return good, failed
}

var allKinds = []history.Kind{
	history.Read, history.Write, history.Append, history.Encrypt, history.Decrypt, history.Issue, history.Use, history.Revoke,
}

// Only register operations through the Service count toward the timeline, the rate and Ops.
func TestOtherKindsDoNotCountAsTraffic(t *testing.T) {
	vault := fakevault.New("vault-0")
	defer vault.Close()
	opts := every(Options{
		Address: vault.URL, CA: vault.CA(), ServerName: fakevault.ServerName, Token: fakevault.Token,
		Pods: map[string]string{"vault-0": "127.0.0.1"}, Ways: []DirectRoute{{Route: "vault-0", Pod: "vault-0", Rate: 20}},
	})
	p, _ := local(t, opts, portOf(t, vault.URL))
	if p.Rate() != 60 {
		t.Errorf("the rate is %g, want the register rate, 60", p.Rate())
	}
	started := time.Now()
	testutil.Eventually(t, "each kind", func() bool {
		good, _ := kinds(p.Operations())
		for _, kind := range allKinds {
			if good[kind] == 0 {
				return false
			}
		}
		return Measure(opts.Log.Events(), started, time.Now()).Total > 60
	})
	final, err := p.Final(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	due := 0
	routes := map[string]int{}
	for _, o := range p.Operations() {
		routes[o.Route]++
		if o.clocked() {
			due++
		}
	}
	if routes[RouteService] == 0 || routes["vault-0"] == 0 {
		t.Errorf("operations by route: %v", routes)
	}
	if got := Measure(opts.Log.Events(), started.Add(-time.Minute), time.Now()); got.Total != due || due < 60 {
		t.Errorf("the timeline has %d operations, want the %d on registers through the Service", got.Total, due)
	}
	for _, op := range p.Ops() {
		if op.Kind != history.Read && op.Kind != history.Write || strings.Contains(op.Key, "/") {
			t.Fatalf("Ops has %+v", op)
		}
	}
	if len(final.Journals) != 1 || len(final.Journals["journal-0"]) == 0 || len(final.Registers) == 0 {
		t.Errorf("the last state is %+v", final)
	}
	var all []history.Op
	for _, o := range p.Operations() {
		all = append(all, o.Op)
	}
	if losses := history.Lost(all, final); len(losses) > 0 {
		t.Errorf("lost %v", losses)
	}
}

// The responses of a real Vault are parsed correctly for every kind of operation.
func TestEveryKindAgainstRealVault(t *testing.T) {
	v := startRealVault(t)
	v.mountKV("load")
	v.write("sys/mounts/transit", map[string]any{"type": "transit"})
	v.write("sys/mounts/ssh", map[string]any{"type": "ssh", "config": map[string]any{"default_lease_ttl": "1h"}})
	v.write("ssh/roles/"+LeaseRole, map[string]any{"key_type": "otp", "default_user": "nobody", "cidr_list": LeaseHost + "/32"})
	host, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	opts := every(Options{
		Address: v.Address, CA: v.ca, ServerName: "localhost", Token: v.Keys.RootToken, Mount: "load", Pods: map[string]string{host: "127.0.0.1"},
		// On a slow machine operations must wait, not fail.
		Timeout: time.Minute, DialTimeout: time.Minute, Keys: 250,
	})
	p, _ := local(t, opts, v.port)
	testutil.Eventually(t, "the cluster ID, raft index and raft term", func() bool {
		reportedKinds := map[timeline.Kind]bool{}
		for _, e := range opts.Log.Events() {
			reportedKinds[e.Kind] = reportedKinds[e.Kind] || e.Value != ""
		}
		return reportedKinds[timeline.Cluster] && reportedKinds[timeline.Index] && reportedKinds[timeline.Term]
	})
	testutil.Eventually(t, "a success of every kind, uses of revoked grants, and a renewal", func() bool {
		denied, renewed := map[string]bool{}, false
		for _, o := range p.Operations() {
			if o.Denied {
				name, _, _ := strings.Cut(o.Key, "-")
				denied[name] = true
			}
			renewed = renewed || o.Kind == history.Use && o.Expires > 0
		}
		good, _ := kinds(p.Operations())
		return len(denied) == 2 && renewed && !slices.ContainsFunc(allKinds, func(k history.Kind) bool { return good[k] == 0 })
	})
	final, err := p.Final(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	good, _ := kinds(p.Operations())
	t.Log(good)
	for _, o := range p.Operations() {
		if err := o.Validate(); err != nil {
			t.Errorf("%+v: %v", o, err)
		}
		if o.Outcome != history.OK && !o.Denied {
			t.Errorf("an operation failed against a healthy Vault: %+v", o)
		}
	}
	if len(final.Journals["journal-0"]) != good[history.Append] {
		t.Errorf("the journal has %d entries, %d were appended", len(final.Journals["journal-0"]), good[history.Append])
	}
	log, err := os.ReadFile(v.Log())
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(log), "panic") {
		t.Error("Vault panicked")
	}
}
