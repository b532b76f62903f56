package measure

import (
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe"
)

func TestAnOutageIsDescribed(t *testing.T) {
	start := time.Unix(0, 0)
	for want, w := range map[string]probe.Window{
		"no outage":                         {},
		"an outage of 1.5s (write: sealed)": {Start: start, End: start.Add(1500 * time.Millisecond), FirstError: "write: sealed"},
		"an outage of more than 1m0s, which had not ended (read: gone)": {Start: start, End: start.Add(time.Minute), Open: true, FirstError: "read: gone"},
	} {
		if got := outage(w); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
	if messages := (Injection{Kind: "pod-delete", Target: "vault-0"}).String(); !strings.HasPrefix(messages, "pod-delete of vault-0: no outage") {
		t.Errorf("a fault without an outage is described as %q", messages)
	}
}

func TestOutagesAreCounted(t *testing.T) {
	start := time.Unix(0, 0)
	r := Result{Outages: []probe.Window{{Start: start, End: start.Add(time.Second)}, {Start: start.Add(time.Minute), End: start.Add(time.Minute + 2*time.Second)}}}
	if messages := r.String(); !strings.HasPrefix(messages, "2 outages, the longest: an outage of 2s") {
		t.Errorf("two outages are described as %q", messages)
	}
}
