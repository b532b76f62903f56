package rehearsal

import (
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/suites/internal/standby"
)

func TestUnsealedSoon(t *testing.T) {
	const budget = 20 * time.Second
	for name, c := range map[string]struct {
		waits   []standby.Wait
		slowest time.Duration
		want    string // "" means soon enough
	}{
		"soon":           {[]standby.Wait{{Pod: "vault-2", For: time.Second}, {Pod: "vault-1", For: 3 * time.Second}}, 3 * time.Second, ""},
		"a minute late":  {[]standby.Wait{{Pod: "vault-2", For: 58 * time.Second}, {Pod: "vault-1", For: time.Second}}, 58 * time.Second, "standby vault-2 stayed sealed for 58s before its owner unsealed it, expected at most 20s"},
		"nothing to see": {nil, 0, "no standby was restarted"},
	} {
		slowest, err := longestWait(c.waits).For, mismatch(t, longestWait(c.waits), beUnsealedWithin(budget, "its owner"))
		if slowest != c.slowest || (c.want == "") != (err == nil) || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %s (%v), want %s and %q", name, slowest, err, c.slowest, c.want)
		}
	}
}
