package report

import (
	"cmp"
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// historyPage is the data of the history page's template.
type historyPage struct {
	Built   string
	Vaults  []vaultRow
	Series  []seriesView // the one with the latest run first
	Skipped []SkippedRun
}

// seriesView shows the runs of one Vault that have the same seriesName.
type seriesView struct {
	Name, ID string
	Runs     []runView // oldest first
	Latest   runView
	// Reasons explain the latest verdict, and Slowdowns are the latest run's warnings.
	Reasons, Slowdowns []string
	Promises, Checks   []gridRow
	Versions           []versionChange
	Plots              []outagePlot
	Figures            []valuePlot
}

type runView struct {
	*Report
	Cell                  gridCell
	Title, Headline, When string
	Link                  string // empty if the run has no page
}

// gridRow holds the results of a promise or a check, with one cell for each run.
type gridRow struct {
	Name, Title string
	Cells       []gridCell
	// Change describes the change of a check's result in the latest run, if any. lastChange is the index of the last run
	// with a change, and recentChanges counts those in the last flapRuns runs.
	Change                    string
	lastChange, recentChanges int
}

// gridCell is a result. The zero value means that the run has none.
type gridCell struct {
	Class      Status
	Mark, Text string
}

func cellOf(status Status, text string) gridCell { return gridCell{status, marks[status], text} }

// flapRuns limits flapping to two weeks of nightly runs, so that two failures in a year do not count.
const flapRuns = 14

// Flaps reports whether the result changed more often than one failure and its fix explain.
func (row gridRow) Flaps() bool { return row.recentChanges > 2 }

func historyOf(root string, runs []*Report, skipped []SkippedRun, now time.Time) historyPage {
	p := historyPage{Skipped: skipped, Built: now.UTC().Format(historyTime)}
	for _, vault := range vaultsOf(runs) {
		row, all := vaultRowOf(root, vault, now), groupBy(vault, (*Report).seriesName)
		slices.SortStableFunc(all, func(a, b []*Report) int { return byStart(a[len(a)-1], b[len(b)-1]) })
		for _, series := range all {
			v := seriesViewOf(root, series[max(0, len(series)-mostRuns):])
			v.Name, v.ID = row.Name+" · "+series[0].seriesName(), fmt.Sprint("series-", len(p.Series))
			p.Series, row.Anchor = append(p.Series, v), v.ID
		}
		p.Vaults = append(p.Vaults, row)
	}
	slices.SortStableFunc(p.Series, func(a, b seriesView) int { return byStart(b.Latest.Report, a.Latest.Report) })
	slices.SortStableFunc(p.Vaults, func(a, b vaultRow) int {
		return cmp.Or(compareStatuses(a.Status, b.Status), cmp.Compare(a.Name, b.Name))
	})
	return p
}

// seriesName names the runs that the page shows together. The profile of an upgrade has its versions, so it rarely repeats.
func (r *Report) seriesName() string {
	switch {
	case r.Profile == drillProfile:
		return "drills"
	case r.Upgrade != nil:
		return "gates and upgrades"
	}
	return "profile " + r.Profile
}

const historyTime = "2 Jan 2006, 15:04 UTC"

func seriesViewOf(root string, runs []*Report) seriesView {
	latest := runs[len(runs)-1]
	v := seriesView{
		Slowdowns: latest.slowdownTexts(false), Plots: outagePlots(runs), Figures: append(drillPlots(runs), sizePlots(runs)...),
		Promises: promiseRows(runs), Checks: changedChecks(runs), Versions: versionChanges(runs),
	}
	for _, r := range runs {
		v.Latest = runViewOf(root, r)
		v.Runs = append(v.Runs, v.Latest)
	}
	if denied(latest) {
		v.Reasons = textsOf(latest.Reasons[:min(len(latest.Reasons), 3)], first)
	}
	return v
}

func runViewOf(root string, r *Report) runView {
	v := runView{Report: r, When: r.Started.UTC().Format(historyTime)}
	if r.Upgrade != nil {
		v.Title, v.Headline = r.upgradeTitle(), r.Profile
	} else {
		v.Title, v.Headline = r.withAccepted(r.Verdict.form().title), r.headline()
	}
	v.Cell = cellOf(r.Verdict.form().status, v.Title)
	if v.Headline != "" {
		v.Cell.Text += " (" + v.Headline + ")"
	}
	if dir, err := filepath.Rel(root, r.dir); err == nil && exists(filepath.Join(r.dir, HTMLFile)) {
		v.Link = "./" + strings.Join(textsOf(strings.Split(filepath.ToSlash(dir), "/"), url.PathEscape), "/") + "/" + HTMLFile
	}
	return v
}

// promiseRows omits the promises that no run has evaluated.
func promiseRows(runs []*Report) (rows []gridRow) {
	for _, name := range []PromiseName{Routing, Reunseal, Custody, Writes} {
		row := gridRow{Name: string(name), Cells: make([]gridCell, len(runs))}
		for i, r := range runs {
			for _, p := range r.Promises {
				if p.Name == name {
					row.Cells[i] = cellOf(p.checkStatus(), first(p.String()))
				}
			}
		}
		if slices.ContainsFunc(row.Cells, func(c gridCell) bool { return c.Class == Passed || c.Class == Failed }) {
			rows = append(rows, row)
		}
	}
	return rows
}

// changedChecks returns the checks whose result changed, latest change first. A check that was skipped or blocked has
// no result of its own; otherwise one interrupted run would change every check.
func changedChecks(runs []*Report) (changed []gridRow) {
	rows, previous := map[string]*gridRow{}, map[string]Status{}
	for i, r := range runs {
		for _, c := range r.Checks {
			if rows[c.ID] == nil {
				rows[c.ID] = &gridRow{Name: c.ID, Cells: make([]gridCell, len(runs))}
			}
			row := rows[c.ID]
			row.Title = cmp.Or(c.Title, row.Title)
			if c.Status == Skipped || c.blocked() {
				row.Cells[i] = cellOf(Skipped, c.Outcome())
				continue
			}
			c.Status = c.Status.known()
			result := string(c.Status)
			if c.Status != Passed && c.Reason != "" {
				result += ": " + first(c.Reason)
			}
			if c.Status == Passed && c.Verified != "" {
				result += ": " + c.Verified
			}
			row.Cells[i] = cellOf(c.Status, result)
			if before := previous[c.ID]; before != "" && before != c.Status {
				row.lastChange = i
				if i >= len(runs)-flapRuns {
					row.recentChanges++
				}
				if i == len(runs)-1 {
					row.Change = string(before) + " → " + result
				}
			}
			previous[c.ID] = c.Status
		}
	}
	for _, row := range rows {
		if row.lastChange > 0 {
			changed = append(changed, *row)
		}
	}
	slices.SortFunc(changed, func(a, b gridRow) int {
		return cmp.Or(cmp.Compare(b.lastChange, a.lastChange), cmp.Compare(a.Name, b.Name))
	})
	return changed
}
