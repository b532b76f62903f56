package report

import "testing"

func TestAcceptedDetail(t *testing.T) {
	for _, c := range []struct {
		accepted, found string
		want            bool
	}{
		{"debug", "debug", true},
		{"debug", "trace", false},
		{"", "trace", true},
		{"debug", "", true}, // lint wrote the entry, and a run observes less
	} {
		a := Acceptance{Check: "OPS-08", Cause: "verbose-log-level", Detail: c.accepted}
		if got := a.covers(a.Check, Finding{Cause: a.Cause, Detail: c.found}); got != c.want {
			t.Errorf("%q covers %q: got %t", c.accepted, c.found, got)
		}
	}
}
