package promisecheck

import (
	"testing"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

func TestReunseal(t *testing.T) {
	healthy := newRecord().restart(10, "b", 1.5)
	seal := func(r record, second float64, value string) record { return r.at(second, timeline.Seal, "a", value) }
	killedBy := func(r record, second float64) record { return seal(seal(r, second, "unreachable"), second+1, "sealed") }
	empty := seal(seal(healthy, 19, "unreachable"), 20, "sealed")
	empty[len(empty)-1].Detail = timeline.NotInitialized
	stalled := healthy.restart(30, "a", 40).at(35, timeline.Gap, "a", "")
	stalled[len(stalled)-1].LatencyMS = 30_000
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
		"slow to stop":                    {seal(healthy, 30, "sealed").restart(46, "a", 15), report.Held, ""},
		"the key store is down":           {healthy.suspend(29, 120, "re-unseal").restart(30, "a", 100), report.Held, "within 11s"},
		"still sealed after the undo":     {healthy.suspend(29, 120, "re-unseal").restart(30, "a", 115), report.Violated, "from 12:02:00"},
		"too late before the fault":       {healthy.suspend(60, 120, "re-unseal").restart(30, "a", 95), report.Violated, "for 30s"},
		"sealed when the run ends":        {killedBy(healthy, 190), report.NotVerified, "before pod a was unsealed"},
		"never starts":                    {healthy.starts(), report.NotVerified, "before pod a was unsealed"},
		"replaced under another name": {seal(healthy, 30, "unreachable").at(31, timeline.Process, "a", "unreachable").restart(35, "d", 1),
			report.Held, "2 restarts"},
		"slow to be scheduled":  {seal(healthy.starts(150), 151, "unsealed"), report.Held, ""},
		"a slow entrypoint":     {seal(healthy.starts(32), 59, "unsealed"), report.Held, ""},
		"a start that may hang": {seal(healthy.starts(32).served(93), 150, "unsealed"), report.NotVerified, "could not observe pod a"},
		"a crash loop": {seal(healthy.starts(32, 34, 45, 66, 99), 100, "unsealed"), report.Violated,
			"Vault in pod a kept exiting before it was unsealed, for 1m6s"},
		"sealed without a restart": {seal(seal(healthy, 30, "sealed"), 65, "unsealed"), report.Violated, "for 35s"},
		"one crash":                {seal(healthy.starts(32, 34), 35, "unsealed"), report.Held, ""},
		"the back-off after an injected crash loop": {
			seal(healthy.suspend(29, 40, "re-unseal").starts(32, 41).detail(timeline.Exited), 120, "unsealed"), report.Held, ""},
		"returns empty":          {seal(empty, 78, "unsealed"), report.Violated, "pod a returned without its data and stayed sealed, for 58s"},
		"its volume is replaced": {seal(empty.suspend(18, 91, "re-unseal"), 90, "unsealed"), report.Held, ""},
		"a new pod receives its data": {healthy.at(20, timeline.Seal, "d", "sealed").detail(timeline.NotInitialized).
			at(25, timeline.Seal, "d", "sealed").at(90, timeline.Seal, "d", "unsealed"), report.Held, ""},
		"slow to load": {seal(healthy.restart(30, "a", 60), 31, unreachable), report.NotVerified, "could not observe"},
		"a failed poll does not restart the bound": {healthy.restart(30, "a", 35).unobserved(45, 47), report.Violated, "for 33s"},
		"the prober stalls":                        {stalled, report.NotVerified, "could not observe pod a for 31s"},
		"unsealed by the run":                      {healthy.at(0, timeline.Unverifiable, "re-unseal", "--unseal"), report.NotVerified, "--unseal"},
	} {
		t.Run(name, func(t *testing.T) { wantPromise(t, Reunseal(c.record.until(200)), c.want, c.text) })
	}
}

func TestAKnownDefectOfTheUnsealerViolatesReunseal(t *testing.T) {
	healthy := func() record { return newRecord().restart(10, "b", 1.5) }
	for text, r := range map[string]record{
		"removes the unsealer (Pod vault/unsealer)": healthy().
			at(11, timeline.Setting, timeline.SettingUnsealerNode, "n1").detail("Pod vault/unsealer"),
		"it is suspended": healthy().
			at(11, timeline.Setting, SettingUnsealerDefect, "unsealer-cannot-start").detail("it is suspended"),
	} {
		wantPromise(t, Promises(r.until(200), nil)[1], report.Violated, text)
		wantPromise(t, Reunseal(r.until(200)), report.Held, "") // so the faults continue
	}
}

func TestPendingUntilABoundExpires(t *testing.T) {
	sealed := newRecord().at(30, timeline.Seal, "a", "sealed")
	silent := newRecord().at(30, timeline.Seal, "a", unreachable)
	for name, c := range map[string]struct {
		events []timeline.Event
		want   bool
	}{
		"healthy":                    {newRecord().restart(10, "b", 1).until(12), false},
		"just sealed":                {sealed.until(30), true},
		"sealed within the bound":    {sealed.until(49), true},
		"sealed beyond the bound":    {sealed.until(51), false},
		"overload may explain it":    {sealed.at(31, timeline.Contention, "", "7").until(51), true},
		"no response yet":            {silent.until(35), true},
		"no response for too long":   {silent.until(51), false},
		"its container is starting":  {newRecord().starts(32).until(35), true},
		"it has no container":        {newRecord().starts().until(35), false},
		"a fault prevents unsealing": {sealed.at(29, timeline.Suspended, "re-unseal", "fault").until(35), false},
		"the run unseals the pods":   {sealed.at(0, timeline.Unverifiable, "re-unseal", "--unseal").until(35), false},
		"wrong routing":              {newRecord().elect(30, "b").until(35), true},
	} {
		if got := Pending(c.events); got != c.want {
			t.Errorf("%s: pending is %t", name, got)
		}
	}
}
