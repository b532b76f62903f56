package judge

import (
	"testing"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/timeline"
)

func TestReunseal(t *testing.T) {
	healthy := newRecord().restart(10, "b", 1.5)
	seal := func(r record, second float64, value string) record { return r.at(second, timeline.Seal, "a", value) }
	killedBy := func(r record, second float64) record { return seal(seal(r, second, "unreachable"), second+1, "sealed") }
	empty := seal(seal(healthy, 19, "unreachable"), 20, "sealed")
	empty[len(empty)-1].Detail = timeline.NotInitialized
	for name, c := range map[string]struct {
		record record
		want   report.PromiseStatus
		text   string
	}{
		"unsealed":                        {healthy, report.Held, "Vault was unsealed within 2s after 1 restart (bound 20s)"},
		"no restart":                      {newRecord(), report.NotVerified, "no Vault process was restarted"},
		"no record":                       {record{}, report.NotVerified, "no restart and no fault"},
		"auto-unseal between two samples": {newRecord().at(10, timeline.Process, "a", "second"), report.Held, "1 restart"},
		"sealed for 75 s":                 {healthy.restart(30, "a", 75), report.Violated, "pod a stayed sealed, for 1m15s from 12:00:30 UTC (bound 20s)"},
		"never unsealed":                  {killedBy(healthy, 30), report.Violated, "pod a"},
		"restarted by a liveness probe":   {killedBy(killedBy(killedBy(killedBy(healthy, 150), 165), 180), 195), report.Violated, "pod a"},
		"slow to start":                   {seal(seal(healthy, 30, "unreachable"), 150, "unsealed"), report.Held, ""},
		"slow to stop":                    {seal(healthy, 30, "sealed").restart(46, "a", 15), report.Held, ""},
		"joins with an empty volume":      {seal(empty, 90, "unsealed"), report.Held, ""},
		"the key store is down":           {healthy.suspend(29, 120, "re-unseal").restart(30, "a", 100), report.Held, "within 11s"},
		"still sealed after the undo":     {healthy.suspend(29, 120, "re-unseal").restart(30, "a", 115), report.Violated, "from 12:02:00"},
		"too late before the fault":       {healthy.suspend(60, 120, "re-unseal").restart(30, "a", 95), report.Violated, "for 30s"},
		"sealed when the run ends":        {killedBy(healthy, 190), report.NotVerified, "before pod a was unsealed"},
		"never starts":                    {seal(healthy, 30, "unreachable"), report.NotVerified, "before pod a was unsealed"},
		"replaced under another name": {seal(healthy, 30, "unreachable").at(31, timeline.Process, "a", "unreachable").restart(35, "d", 1),
			report.Held, "2 restarts"},
		"unsealed by the run": {healthy.at(0, timeline.Unverifiable, "re-unseal", "--unseal"), report.NotVerified, "--unseal"},
	} {
		t.Run(name, func(t *testing.T) { wantPromise(t, Reunseal(c.record.until(200)), c.want, c.text) })
	}
}
