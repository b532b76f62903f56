package resilience

import (
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

func TestBypassed(t *testing.T) {
	at := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	result := func(routed *float64, outage time.Duration) trial.Result {
		return trial.Result{
			Active: "vault-0", At: at, Undone: at.Add(stoppedFor), Phases: report.Phases{Routed: routed},
			Outage: probe.Window{Start: at, End: at.Add(outage), Failed: 3, FirstError: "timeout", CutShort: outage > stoppedFor},
		}
	}
	untouched := result(new(2500.0), 0)
	untouched.Outage = probe.Window{}
	for name, c := range map[string]struct {
		res  trial.Result
		want string
	}{
		"bypassed":     {result(new(2500.0), 5*time.Second), ""},
		"no outage":    {untouched, ""},
		"never routed": {result(nil, 5*time.Second), "did not switch away from pod vault-0"},
		"woken up":     {result(new(16000.0), 5*time.Second), "did not switch away from pod vault-0"},
		"clients hung": {result(new(2500.0), 16*time.Second), "operations failed until 12:00:16.000"},
	} {
		err := mismatch(c.res, bypassFrozenPod())
		testutil.WantError(t, name, err, c.want)
	}
}
