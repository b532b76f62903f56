package report

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/base/english"
)

// tile is one number of the run, in large type.
type tile struct{ Name, Value, Note, Tone string }

// tilesOf returns the figures of a run with faults.
func tilesOf(r *Report, c *chart) []tile {
	lost, unwitnessed := 0, len(missingWitnesses(r))
	for _, f := range r.Faults {
		lost += f.AckedWritesLost
	}
	writes := tile{Name: "Acknowledged writes lost", Value: "not verified"}
	if lost > 0 || r.writesVerified() {
		writes = tile{writes.Name, fmt.Sprint(lost), "over " + english.Count(len(r.Faults), "fault"), toneOf(lost == 0)}
	}
	confirmed := fmt.Sprintf("%d of %d", len(r.Faults)-unwitnessed, len(r.Faults))
	tiles := []tile{outageTile(r.Faults), writes, {"Faults confirmed", confirmed, "by an independent witness", toneOf(unwitnessed == 0)}}
	if c != nil && c.Ops != nil {
		tiles = append(tiles, tile{"Successful requests", percent(c.Ops.Total-c.Ops.Failed, c.Ops.Total),
			fmt.Sprintf("%s of %s failed, including during faults", group(c.Ops.Failed), group(c.Ops.Total)), ""})
	}
	return tiles
}

// outageTile shows how many kinds of faults stayed within budget, or the longest outage if none has a budget.
func outageTile(faults []Fault) tile {
	worst, kept, budgets, tone := longestOutage(faults), 0, 0, "good"
	for _, t := range trialsByRole(faults) {
		if t.budget() == 0 {
			continue
		}
		budgets++
		if t.overBudget() {
			tone = "bad"
		} else if slices.ContainsFunc(t.reliable().Faults, Fault.Witnessed) {
			kept++
		} else if tone == "good" { // a fault that may have had no effect proves no budget
			tone = ""
		}
	}
	if budgets == 0 {
		return tile{"Longest outage", worst.outage().text(), worst.Kind + ", no budget", ""}
	}
	note := fmt.Sprintf("p95 per fault type; longest %s, %s", worst.outage().text(), worst.Kind)
	switch {
	case worst.BudgetMS == 0:
		note += ", which has no budget"
	case worst.unjudged():
		note += ", with unreliable timing"
	}
	return tile{"Outages within budget", fmt.Sprintf("%d of %d", kept, budgets), note, tone}
}

// longestOutage returns the first fault with the longest outage. It requires a fault.
func longestOutage(faults []Fault) Fault {
	return slices.MaxFunc(faults, func(a, b Fault) int { return cmp.Compare(a.OutageMS, b.OutageMS) })
}

func toneOf(good bool) string {
	if good {
		return "good"
	}
	return "bad"
}
