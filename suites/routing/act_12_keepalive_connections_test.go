package routing

import (
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestStaleConnections(t *testing.T) {
	off := report.Fault{ID: "ACT-06#1", Kind: "node-power-off", InjectedAt: sec(0), EndingAt: sec(60), Phases: report.Phases{Routed: new(3000.0)}}
	hung := answer("", 0.5, 2.5, history.Unknown)
	for name, c := range map[string]struct {
		ops  []history.Op
		want string
	}{
		"in time":         {[]history.Op{hung, answer("", 3.1, 5.1, history.Fail), answer("vault-1", 5.2, 5.3, history.OK)}, ""},
		"after the fault": {[]history.Op{hung, answer("", 61, 63, history.Fail)}, ""},
		"conntrack":       {[]history.Op{hung, answer("", 20, 22, history.Unknown)}, "left 2 operations hanging on their connections, an operation still failed at 12:00:22.000 (), 19s after"},
		"one straggler":   {[]history.Op{hung, answer("vault-2", 9.9, 10, history.Fail)}, "7s after the Service routed only to the new active pod"},
	} {
		s, ok := staleConnectionsOf(off, c.ops)
		if !ok {
			t.Fatalf("%s: no stale connection was detected", name)
		}
		err := mismatch(t, s, reconnectWithin(3*time.Second))
		testutil.WantError(t, name, err, c.want)
	}
}

// Without a hung operation there is no evidence, and the check must not pass.
func TestStaleConnectionsRequireAHungOperation(t *testing.T) {
	off := report.Fault{Kind: "node-power-off", InjectedAt: sec(0), EndingAt: sec(60), Phases: report.Phases{Routed: new(3000.0)}}
	kill := off
	kill.Kind = "process-kill"
	lost := off
	lost.Phases.Routed = nil
	hung := []history.Op{answer("", 0.5, 2.5, history.Unknown)}
	for name, c := range map[string]struct {
		fault report.Fault
		ops   []history.Op
	}{
		"only refused connections": {off, []history.Op{answer("", 0.5, 0.6, history.Fail)}},
		"another fault":            {kill, hung},
		"never routed":             {lost, hung},
	} {
		if s, ok := staleConnectionsOf(c.fault, c.ops); ok {
			t.Errorf("%s: %+v counts", name, s)
		}
	}
}

func TestOtherWritesProveAStaleConnectionButDoNotLengthenIt(t *testing.T) {
	off := report.Fault{Kind: "node-power-off", InjectedAt: sec(0), EndingAt: sec(60)}
	off.Phases.Routed = new(3000.0)
	encrypt := answer("", 20, 22, history.Unknown)
	encrypt.Kind = history.Encrypt
	s, ok := staleConnectionsOf(off, []history.Op{answer("", 2, 4, history.Fail), encrypt})
	if !ok || s.length() != time.Second {
		t.Errorf("got %+v (detected: %t), want requests to fail for 1s", s, ok)
	}
}
