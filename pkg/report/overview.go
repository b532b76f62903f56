package report

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// job is a column of the history page's overview.
type job string

const auditJob, failoverJob, drillJob, gateJob job = "audit", "failover", "drill", "gate"

const (
	day = 24 * time.Hour
	// drillProfile also identifies the drills of the releases that had no command for them.
	drillProfile = "restore drill"
)

// vaultRow is one Vault in the overview.
type vaultRow struct {
	Name, Details string
	// Anchor is the ID of the Vault's latest series, if it has one.
	Anchor string
	Status Status
	Jobs   []jobCell
	// Outage is the longest one in the last run with faults, and Worst that of all runs if it is longer.
	Outage, Fault, Worst string
	Exceptions           []exceptionView
}

// jobCell is the last run of a job. Run.Report is nil if there is none.
type jobCell struct {
	Job job
	Run runView
	Age string
	// Due is when the next run is overdue; zero for a job without a schedule.
	Due     time.Time
	Overdue bool
}

// exceptionView is an acceptance that the last run of a job depends on. The page hides it before From.
type exceptionView struct {
	Acceptance
	From time.Time
	Soon bool
}

// byJob omits the reports of performed upgrades.
func (v vaultRuns) byJob() map[job]vaultRuns {
	// A run can end before its first fault, so its profile decides.
	injects := map[string]bool{string(failoverJob): true}
	for _, r := range v {
		injects[r.Profile] = injects[r.Profile] || len(r.Faults) > 0
	}
	jobs := map[job]vaultRuns{}
	for _, r := range v {
		j := auditJob
		switch {
		case r.Profile == drillProfile:
			j = drillJob
		case r.Upgrade != nil && r.Upgrade.Performed:
			continue
		case r.Upgrade != nil:
			j = gateJob
		case injects[r.Profile]:
			j = failoverJob
		}
		jobs[j] = append(jobs[j], r)
	}
	return jobs
}

// due infers the schedule from the longest pause between the last eight runs, which includes a weekend.
func (v vaultRuns) due() time.Time {
	if len(v) == 1 {
		return v[0].Started.Add(8 * day)
	}
	var pause time.Duration
	for i := max(1, len(v)-7); i < len(v); i++ {
		pause = max(pause, v[i].Started.Sub(v[i-1].Started))
	}
	return v.last().Started.Add(min(max(pause+pause/2, 2*day), 100*day))
}

// decisive omits the runs of a few checks that did not fail, such as game days. They would hide a failed or overdue run
// of the whole job.
func (v vaultRuns) decisive() vaultRuns {
	kept := slices.DeleteFunc(slices.Clone(v), func(r *Report) bool { return len(r.Chosen) > 0 && r.Verdict != NotCertified })
	if len(kept) == 0 {
		return v
	}
	return kept
}

// statusOrder lists the Vaults that need attention first.
var statusOrder = []Status{Failed, Inconclusive, Passed}

func compareStatuses(a, b Status) int {
	return cmp.Compare(slices.Index(statusOrder, a), slices.Index(statusOrder, b))
}

func vaultRowOf(root string, v vaultRuns, now time.Time) vaultRow {
	row, jobs := vaultRow{}, v.byJob()
	row.Name, row.Details = v.name(root)
	var statuses []Status
	for _, j := range []job{auditJob, failoverJob, drillJob, gateJob} {
		cell := jobCell{Job: j}
		if runs := jobs[j].decisive(); len(runs) > 0 {
			cell.Run, cell.Age = runViewOf(root, runs.last()), timeLeft(max(now.Sub(runs.last().Started), time.Minute))+" ago"
			if j != gateJob || len(jobs) == 1 { // a gate is about a change, not about the running Vault
				cell.Due = runs.due()
				cell.Overdue = now.After(cell.Due)
				statuses = append(statuses, cell.Status())
				row.addExceptions(runs.last(), now)
			}
		}
		row.Jobs = append(row.Jobs, cell)
	}
	row.Status = Inconclusive
	if len(statuses) > 0 {
		row.Status = slices.MinFunc(statuses, compareStatuses)
	}
	row.addOutages(jobs[failoverJob])
	return row
}

// Status is Passed only for a recent certification that needs no acceptance.
func (c jobCell) Status() Status {
	qualified := c.Overdue || c.Run.Verdict == VerdictPassed || len(c.Run.Outcomes().Accepted) > 0
	if c.Run.Cell.Class == Passed && qualified {
		return Inconclusive
	}
	return c.Run.Cell.Class
}

func (row *vaultRow) addExceptions(r *Report, now time.Time) {
	for _, a := range r.Outcomes().Accepted {
		until, _ := time.Parse(time.DateOnly, a.Until) // an invalid date is always shown
		view := exceptionView{a, until.Add(-soon), until.Sub(now) < soon}
		if !slices.Contains(row.Exceptions, view) {
			row.Exceptions = append(row.Exceptions, view)
		}
	}
	slices.SortStableFunc(row.Exceptions, func(a, b exceptionView) int { return strings.Compare(a.Until, b.Until) })
}

func (row *vaultRow) addOutages(runs vaultRuns) {
	var longest []Fault
	for _, r := range runs {
		if confirmed := witnessed(r.Faults); len(confirmed) > 0 {
			longest = append(longest, longestOutage(confirmed))
		}
	}
	if len(longest) == 0 {
		return
	}
	last, worst := longest[len(longest)-1], longestOutage(longest)
	row.Outage, row.Fault = last.outage().text(), last.Kind
	if worst.OutageMS > last.OutageMS {
		row.Worst = worst.outage().text()
	}
}
