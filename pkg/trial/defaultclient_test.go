package trial

import (
	"testing"
	"time"
)

func TestDefaultClientIsMuchSlower(t *testing.T) {
	for name, c := range map[string]struct {
		client, prober       time.Duration
		clientCut, proberCut bool
		want                 bool
	}{
		"several times":       {client: 19 * time.Second, prober: 4 * time.Second, want: true},
		"less than twice":     {client: 7 * time.Second, prober: 4 * time.Second},
		"both short":          {client: time.Second, prober: 100 * time.Millisecond},
		"until the undo":      {client: 7 * time.Second, prober: 4 * time.Second, clientCut: true, want: true},
		"both until the undo": {client: 23 * time.Second, prober: 20 * time.Second, clientCut: true, proberCut: true},
	} {
		client, prober := outage(c.client).Outage, outage(c.prober).Outage
		client.CutShort, prober.CutShort = c.clientCut, c.proberCut
		if got := muchLonger(client, prober); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}
