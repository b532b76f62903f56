package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/english"
)

const faultColumns = "%-21s %9s %9s %6s %9s %6s  %s"

// faultTable returns the summary's lines on faults: a row for each kind that clients noticed, and a count of the rest.
func faultTable(faults []Fault) (lines []string) {
	var noticed []Fault
	for _, t := range trialsByRole(faults) {
		if slices.ContainsFunc(t.Faults, Fault.noticed) { // the others would lower the median of their kind
			noticed = append(noticed, t.Faults...)
		}
	}
	for i := range noticed {
		noticed[i].Check = "" // so that the checks that inject the same kind share a row
	}
	if len(noticed) > 0 {
		lines = append(lines, fmt.Sprintf("%25s%-23s %s", "", "prober ────────────────", "default client ─"),
			fmt.Sprintf(faultColumns, "outages", "median", "longest", "failed", "longest", "failed", "budget"))
	}
	lines = append(lines, textsOf(trialsByRole(noticed), Trials.row)...)
	if sum := failuresOf(faults); sum != nil && *sum != (Failures{}) {
		lines = append(lines, "Failed requests: "+sum.String()+".")
	}
	if n := len(witnessed(faults)) - len(witnessed(noticed)); n > 0 {
		lines = append(lines, fmt.Sprintf("No client recorded an outage in %d of %s.", n, english.Count(len(faults), "fault")))
	}
	return lines
}

// witnessed returns the faults that are known to have taken effect.
func witnessed(faults []Fault) []Fault {
	return without(faults, func(f Fault) bool { return !f.Witnessed() })
}

func (f Fault) noticed() bool {
	return f.OutageMS > 0 || f.DefaultClient != nil && f.DefaultClient.OutageMS > 0
}

func (t Trials) row() string {
	budgets := textsOf(t.Faults, func(f Fault) string {
		if f.BudgetMS <= 0 {
			return "none"
		}
		return span(f.BudgetMS)
	})
	slices.Sort(budgets)
	limits := strings.Join(slices.Compact(budgets), " or ") + t.limits().suffix() + t.unreliable()
	prober, client := t.outages()
	longest := "–"
	if len(client) > 0 {
		longest = client.quantile(1).cell()
	}
	return fmt.Sprintf(faultColumns, fmt.Sprintf("%s ×%d", t.Kind, len(t.Faults)), prober.quantile(.5).cell(),
		prober.quantile(1).cell(), cmp.Or(prober.failed(), "–"), longest, cmp.Or(client.failed(), "–"), limits)
}

// cell is text for a column of the table, in which minutes and seconds do not fit.
func (o ClientOutage) cell() string {
	switch {
	case o.OutageMS < 59_950:
		return o.text()
	case o.LowerBound:
		return fmt.Sprintf("≥ %.0f s", o.OutageMS/1000)
	}
	return fmt.Sprintf("%.0f s", o.OutageMS/1000)
}
