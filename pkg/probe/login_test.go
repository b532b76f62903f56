package probe

import (
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/fakevault"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// A prober that only logs in needs no token. Login outages are measurable, but do not appear in the timeline, from
// which Vault's own outages are computed.
func TestAProberThatOnlyLogsIn(t *testing.T) {
	vault := fakevault.New("vault-0")
	defer vault.Close()
	opts := Options{
		Address: "https://vault.example.com:443", CA: vault.CA(), ServerName: fakevault.ServerName, Rate: -1, Log: timeline.New(nil),
		DialTimeout: time.Minute,
		Logins: []Login{{
			Route: "ingress", Address: "https://vault.example.com:443", ServerName: fakevault.ServerName, Via: vault.Listener.Addr().String(),
			Mount: "tenant-a", Role: fakevault.Role, JWT: fakevault.JWT, Rate: 50,
		}},
	}
	p, _ := local(t, opts, portOf(t, vault.URL))
	logins := func() []timeline.Event { return Events(p.Operations(), LoginKind) }
	testutil.Eventually(t, "a second of logins", func() bool { return Measure(logins(), time.Time{}, time.Now()).OK > 50 })
	var resume func()
	stalled := bracket(p, func() { resume = vault.Stall() })
	defer resume()
	testutil.Eventually(t, "half a second of logins that time out", func() bool {
		m := Measure(logins(), stalled.after, time.Now())
		return m.Total-m.OK >= 25
	})
	resumed := bracket(p, resume)
	testutil.Eventually(t, "logins after the stall", func() bool { return recovered(logins(), stalled, resumed, 50) })
	if err := p.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	ops := p.Operations()
	events := Events(ops, LoginKind)
	for _, op := range operationsIn(events, time.Time{}, stalled.before) {
		// A slow machine can make a login time out, but cannot make it fail quickly.
		if !op.event.OK && op.latency() < Patience {
			t.Errorf("before the stall: %+v", op.event)
		}
	}
	checkOutage(t, events, stalled, resumed)
	if n := len(Events(ops, history.Read)); n > 0 || len(p.Ops()) > 0 || len(Only(opts.Log.Events(), string(LoginKind))) > 0 {
		t.Errorf("%d reads, %d registers, or logins in the timeline; want none", n, len(p.Ops()))
	}
	for _, o := range ops {
		if o.Route != "ingress" || strings.Contains(o.Error+o.Key, fakevault.JWT) {
			t.Fatalf("login %+v", o)
		}
	}
}
