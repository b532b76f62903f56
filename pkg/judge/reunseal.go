package judge

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/english"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/timeline"
)

var staysSealed = report.Finding{Cause: "stays-sealed", Formerly: report.OtherCause, Legacy: true}

// Reunseal evaluates that every started Vault process is unsealed within a bound. The time that a pod is sealed adds up
// over its restarts, because a liveness probe may restart a sealed Vault sooner.
func Reunseal(events []timeline.Event) report.Promise {
	r := &replay{promise: report.Reunseal, events: events}
	var lapses []*lapse
	open := map[string]*lapse{}   // by pod
	stopping := map[string]bool{} // the pods that sealed without a restart
	var first time.Time           // of the containers that were already running
	started, unsealed := 0, 0
	r.each(func(e timeline.Event, elapsed time.Duration) {
		for _, pod := range r.subjects(timeline.Seal, "sealed") {
			if r.faults > 0 {
				continue
			}
			if open[pod] == nil {
				open[pod] = &lapse{what: "pod " + pod + " stayed sealed", from: r.now, bound: r.bound(timeline.BoundSealed)}
				lapses = append(lapses, open[pod])
			}
			open[pod].extend(r, elapsed)
		}
		before := r.latest[e.Kind][e.Subject]
		switch {
		case r.concerns(e, timeline.Suspended):
			clear(open)
		case e.Kind == timeline.Process && e.Value != "" && e.Value != "unreachable":
			first = cmp.Or(first, e.At)
			if e.At.After(first) {
				started++
			}
		case e.Kind != timeline.Seal || e.Value == before:
		case e.Value == "sealed":
			stopping[e.Subject] = before == "unsealed"
		case e.Value == "unsealed" && before == "sealed":
			unsealed++
			fallthrough
		case e.Value == "unsealed", stopping[e.Subject]: // Vault seals itself when it shuts down
			delete(open, e.Subject)
			delete(stopping, e.Subject)
		}
	})
	p := r.result(lapses, timeline.BoundSealed, "REH-06", staysSealed)
	// Auto-unseal can finish between two samples, and a supervisor can restart Vault within its container.
	restarts, unverified := max(started, unsealed), r.unverifiable()
	for _, pod := range slices.Sorted(maps.Keys(r.latest[timeline.Process])) {
		if r.latest[timeline.Process][pod] != "unreachable" && r.latest[timeline.Seal][pod] != "unsealed" {
			unverified = cmp.Or(unverified, "the run ended before pod "+pod+" was unsealed")
		}
	}
	if restarts == 0 {
		unverified = cmp.Or(unverified, "no Vault process was restarted")
	}
	held := fmt.Sprintf("Vault was unsealed within %.0fs after %s (bound %s)",
		math.Floor(p.LongestMS/1000)+1, english.Count(restarts, "restart"), r.bound(timeline.BoundSealed))
	return conclude(p, held, unverified)
}
