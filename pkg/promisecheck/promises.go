package promisecheck

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// Promises evaluates the four promises over the record of a run, whose events must be in time order. j is the
// evaluation of its client history, or nil if the run has no history.
func Promises(events []timeline.Event, j *Judgement) []report.Promise {
	durability := writes(events, j) // from all faults, because a stop may date the end before the last one
	end := slices.IndexFunc(events, func(e timeline.Event) bool { return e.Kind == timeline.End })
	complete := end >= 0 && events[end].Value == ""
	if end >= 0 { // the load runs a little longer than the other observers
		events = events[:end+1]
	}
	routing, _ := Routing(events)
	all := []report.Promise{routing, withUnsealerDefects(Reunseal(events), events), Custody(events)}
	for i, p := range all {
		if p.Status == report.Held && !complete {
			all[i].Status, all[i].Text = report.NotVerified, "the run did not finish"
		}
	}
	return append(all, durability) // the gaps of the history show whether it is complete
}

// Pending reports whether routing or re-unseal is undecided at the end of a record because a bound has not expired.
func Pending(events []timeline.Event) bool {
	_, misrouted := Routing(events)
	_, sealed := reunseal(events)
	return misrouted || sealed
}

// writes summarizes the guarantees of the client history as one promise.
func writes(events []timeline.Event, j *Judgement) report.Promise {
	p := report.Promise{Name: report.Writes}
	if j == nil {
		return conclude(p, "", "the run did not evaluate a client history")
	}
	for _, broken := range j.Broken() {
		text := fmt.Sprintf("%q failed %s; first: %s", broken.Text, times(len(broken.Broken)), broken.Broken[0])
		if broken.ID == lostWrites && len(j.Losses) > 0 {
			text = describeLosses(j.Losses, injectedFaultsIn(events)) + "; first: " + broken.Broken[0]
		}
		finding := report.Finding{Cause: report.OtherCause, Legacy: true, Observed: []string{text}, Advice: j.Advice}
		p.Violations = append(p.Violations, report.Violation{Check: "RES-10", Finding: finding})
	}
	unverified := strings.Join(j.Gaps, "; ")
	if len(injectedFaultsIn(events)) == 0 {
		unverified = "no fault was injected"
	}
	kept := j.Promises[slices.IndexFunc(j.Promises, func(p Promise) bool { return p.ID == lostWrites })]
	return conclude(p, "none of "+english.Count(kept.Judged, "acknowledged write")+" was lost", unverified)
}

// describeLosses reports when the lost writes were acknowledged, and the first fault that had not ended by then.
func describeLosses(losses []history.Loss, faults []injectedFault) string {
	byTime := func(a, b history.Loss) int { return a.At.Compare(b.At) }
	first, last := slices.MinFunc(losses, byTime).At, slices.MaxFunc(losses, byTime).At
	text := fmt.Sprintf("Vault lost %s acknowledged from %s to %s", english.Count(len(losses), "write"), clock(first), clock(last))
	for i, f := range faults {
		if f.to.After(last) || i == len(faults)-1 {
			return fmt.Sprintf("%s, around %s (%s at %s)", text, f.id, f.what, clock(f.from))
		}
	}
	return text
}

// routingCauses are the findings with which a check shows wrong routing.
var routingCauses = []string{
	"active-label-misplaced", "active-label-never-set", "active-service-selects-standbys", "wrong-endpoints",
	"pod-without-active-label",
	"cannot-label-pods", // even if that pod has never led
}

// AgreeWith makes the routing promise violated if a check observed wrong routing that the record does not show, as in a
// run that restarts nothing.
func AgreeWith(promises []report.Promise, checks []report.Check) {
	for i, p := range promises {
		if p.Name != report.Routing || p.Status == report.Violated {
			continue
		}
		for _, check := range checks {
			for _, f := range check.Findings {
				if slices.Contains(routingCauses, f.Cause) && len(f.Observed) > 0 {
					p.Violations = append(p.Violations, report.Violation{Check: check.ID, Finding: f})
					promises[i] = conclude(p, "", "")
				}
			}
		}
	}
}

// conclude sets the status and the text of a promise whose violations are known. held is the evidence for it, and
// unverified the reason why that evidence is not sufficient, or "".
func conclude(p report.Promise, held, unverified string) report.Promise {
	proven := slices.DeleteFunc(slices.Clone(p.Violations), func(v report.Violation) bool { return v.Unjudged != "" })
	switch {
	case len(proven) > 1:
		p.Status, p.Text = report.Violated, fmt.Sprintf("%s (and %d more)", proven[0].Observed[0], len(proven)-1)
	case len(proven) == 1:
		p.Status, p.Text = report.Violated, proven[0].Observed[0]
	case len(p.Violations) > 0:
		p.Status, p.Text = report.NotVerified, p.Violations[0].Observed[0]+", but "+p.Violations[0].Unjudged
	case unverified != "":
		p.Status, p.Text = report.NotVerified, unverified
	default:
		p.Status, p.Text = report.Held, held
	}
	return p
}

// clock formats the time of a violation.
func clock(t time.Time) string { return t.UTC().Format("15:04:05 UTC") }
