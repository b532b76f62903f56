package judge

import (
	"fmt"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/english"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/timeline"
)

// Promises evaluates the four promises over the record of a run, whose events must be in time order. j is the
// evaluation of its client history, or nil if the run has no history.
func Promises(events []timeline.Event, j *Judgement) []report.Promise {
	end := slices.IndexFunc(events, func(e timeline.Event) bool { return e.Kind == timeline.End })
	complete := end >= 0 && events[end].Value == ""
	if end >= 0 { // the load runs a little longer than the other observers
		events = events[:end+1]
	}
	routing, _ := Routing(events)
	all := []report.Promise{routing, Reunseal(events), Custody(events), writes(events, j)}
	for i, p := range all {
		if p.Status == report.Held && !complete {
			all[i].Status, all[i].Text = report.NotVerified, "the run did not finish"
		}
	}
	return all
}

// writes summarizes the guarantees of the client history as one promise.
func writes(events []timeline.Event, j *Judgement) report.Promise {
	p := report.Promise{Name: report.Writes}
	if j == nil {
		return conclude(p, "", "the run did not evaluate a client history")
	}
	for _, broken := range j.Broken() {
		text := fmt.Sprintf("%q failed %s; first: %s", broken.Text, times(len(broken.Broken)), broken.Broken[0])
		finding := report.Finding{Cause: report.OtherCause, Legacy: true, Observed: []string{text}}
		p.Violations = append(p.Violations, report.Violation{Check: "RES-10", Finding: finding})
	}
	unverified := strings.Join(j.Gaps, "; ")
	if len(hitsIn(events)) == 0 {
		unverified = "no fault was injected"
	}
	kept := j.Promises[slices.IndexFunc(j.Promises, func(p Promise) bool { return p.ID == lostWrites })]
	return conclude(p, "none of "+english.Count(kept.Judged, "acknowledged write")+" was lost", unverified)
}
