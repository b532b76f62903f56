package trial

import (
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// Ending a fault before service resumes would shorten the measured outage.
func TestBypassed(t *testing.T) {
	const rate = 10
	at := func(s float64) time.Time { return time.Unix(100, 0).Add(time.Duration(s * float64(time.Second))) }
	outage := func(s float64) bool { return s < 4 }
	for name, c := range map[string]struct {
		endpoints    string  // of the Service
		from         float64 // when the endpoints change
		fails, hangs func(s float64) bool
		want         bool
	}{
		"another pod serves":            {endpoints: "vault-1", from: 4, fails: outage, want: true},
		"the Service has changed late":  {endpoints: "vault-1", from: 6, fails: outage},
		"the old pod is listed still":   {endpoints: "vault-0,vault-1", from: 4, fails: outage},
		"no pod is listed":              {endpoints: "", from: 4, fails: outage},
		"some clients fail still":       {endpoints: "vault-1", from: 4, fails: func(s float64) bool { return outage(s) || s == 6 }},
		"some requests hang":            {endpoints: "vault-1", from: 4, fails: outage, hangs: func(s float64) bool { return s == 6 || s == 7 }},
		"clients were served only late": {endpoints: "vault-1", from: 4, fails: func(s float64) bool { return s < 5.5 }},
	} {
		events := []timeline.Event{
			{Kind: timeline.Leader, Subject: "vault-0", Value: "active", At: at(-60)},
			{Kind: timeline.Endpoints, Subject: "vault-active", Value: "vault-0", At: at(-60)},
			{Kind: timeline.Leader, Subject: "vault-1", Value: "active", At: at(3)},
			{Kind: timeline.Endpoints, Subject: "vault-active", Value: c.endpoints, At: at(c.from)},
		}
		for i := range 8 * rate {
			if s := float64(i) / rate; c.hangs == nil || !c.hangs(s) {
				events = append(events, timeline.Event{Kind: timeline.Operation, At: at(s), OK: !c.fails(s), LatencyMS: 5})
			}
		}
		timeline.Sort(events)
		if got := bypassed(events, probe.Hit{At: at(0), Until: at(8), Active: "vault-0"}, rate); got != c.want {
			t.Errorf("%s: bypassed is %t, want %t", name, got, c.want)
		}
	}
}
