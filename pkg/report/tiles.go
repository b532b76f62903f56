package report

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/base/english"
)

// tile is one number of the run, in large type.
type tile struct{ Name, Value, Note, Tone string }

func tilesOf(r *Report, t tally, c *chart) []tile {
	tiles := []tile{{Name: "Checks passed", Value: fmt.Sprintf("%d of %d", t.Passed, t.All), Note: t.others()}}
	switch {
	case t.All == 0:
		tiles[0].Value, tiles[0].Tone = "none", "bad"
	case t.Failed+t.Blocked > 0:
		tiles[0].Tone = "bad"
	case t.Passed > 0 && t.Passed == t.All-t.Inapplicable:
		tiles[0].Tone = "good"
	}
	if len(r.Faults) > 0 {
		lost, unwitnessed := 0, len(missingWitnesses(r))
		for _, f := range r.Faults {
			lost += f.AckedWritesLost
		}
		writes := tile{Name: "Acknowledged writes lost", Value: "not verified"}
		if lost > 0 || r.writesVerified() {
			writes = tile{writes.Name, fmt.Sprint(lost), "over " + english.Count(len(r.Faults), "fault"), toneOf(lost == 0)}
		}
		tiles = append(tiles, outageTile(r.Faults), writes)
		tiles = append(tiles, tile{"Faults confirmed", fmt.Sprintf("%d of %d", len(r.Faults)-unwitnessed, len(r.Faults)),
			"by an independent witness", toneOf(unwitnessed == 0)})
	}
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
		return tile{"Longest outage", worst.outage().text(), worst.ID + ", no budget", ""}
	}
	note := fmt.Sprintf("p95 per fault type; longest %s, %s", worst.outage().text(), worst.ID)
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
