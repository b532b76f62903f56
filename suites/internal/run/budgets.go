package run

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/conformance"
)

// Budgets maps check IDs to their budgets.
type Budgets map[string]conformance.Budget

// LoadBudgets returns the built-in budgets, overridden by those in the file at path. An empty path means no overrides.
// Each line of the file has the form "RES-01: 8s" or "RES-01: 8s, median 2s". A line without a median keeps the built-in
// median, unless it allows longer outages than the built-in budget.
func LoadBudgets(path string) (Budgets, error) {
	budgets, own, err := loadBudgets(path)
	return budgets.with(own), err
}

// loadBudgets returns the built-in budgets, and those in the file at path.
func loadBudgets(path string) (builtIn, own Budgets, err error) {
	builtIn = builtInBudgets()
	if path == "" {
		return builtIn, nil, nil
	}
	if _, err := budgetsFormat(builtIn, &own).Load(path); err != nil {
		return nil, nil, err
	}
	return builtIn, own, nil
}

// builtInBudgets returns the budgets that the registered checks declare.
func builtInBudgets() Budgets {
	budgets := Budgets{}
	for _, c := range registry.Checks {
		if c.Check.Budget != (conformance.Budget{}) {
			budgets[c.Check.ID] = c.Check.Budget
		}
	}
	return budgets
}

// with returns the budgets overridden by those of a file, which are never extended. An override without a median keeps
// the built-in one, unless it allows longer outages.
func (b Budgets) with(own Budgets) Budgets {
	all := maps.Clone(b)
	for id, budget := range own {
		budget.Election = 0
		if budget.Median == 0 && budget.P95 <= b[id].P95 {
			budget.Median = min(b[id].Median, budget.P95)
		}
		all[id] = budget
	}
	return all
}

// budgetsFormat describes a budgets file. Reading one stores its budgets in own.
func budgetsFormat(builtIn Budgets, own *Budgets) bounded.Format[map[string]string] {
	check := func(s *bounded.Source, values *map[string]string) error {
		*own = Budgets{}
		for _, key := range keysByLine(s, *values) {
			id := strings.ToUpper(key)
			_, hasBudget := builtIn[id]
			budget, err := parseBudget((*values)[key])
			switch _, repeated := (*own)[id]; {
			case !hasBudget && lookup(id).Kind == "":
				return s.Errorf(key, "unknown check %q: %s", key, listHint)
			case repeated:
				return s.Errorf(key, "%s is set twice: remove one of them", id)
			case err != nil:
				return s.Errorf(key, "invalid budget for %s: %v", id, err)
			case !hasBudget && !lookup(id).InjectsFault():
				s.Warnf(key, "%s injects no fault and has no built-in budget to override: check the ID", id)
			}
			if budget.Median > budget.P95 {
				s.Warnf(key, "the median of %s (%s) has no effect, because it exceeds the limit for the longest outage (%s): "+
					"check the order of the values", id, budget.Median, budget.P95)
			}
			if budget.Election > 0 {
				s.Warnf(key, "election has no effect for %s, because a budget from a file is never extended: remove it", id)
			}
			(*own)[id] = budget
		}
		return nil
	}
	return bounded.Format[map[string]string]{
		Name: "budgets file", Example: "RES-01: 8s, median 2s", IfEmpty: "the built-in budgets apply", Check: check,
		Rewrite: func(text string) string { return medianColon.ReplaceAllString(text, "$1 ") },
	}
}

var (
	// budgetForm matches "8s", optionally followed by ", median 2s" and ", election 6s".
	budgetForm = regexp.MustCompile(`^(.*?)(?:[,; ]+(median) ?(.*?))?(?:[,; ]+(election) ?(.*))?$`)
	// medianColon matches the colon in "8s, median: 2s", which YAML would refuse.
	medianColon = regexp.MustCompile(`(?i)(\d ?[a-z]+[,; ]+median) ?[:=]`)
)

// parseBudget parses the value of a line in a budgets file. Case and spacing do not matter.
func parseBudget(text string) (budget conformance.Budget, err error) {
	parts := budgetForm.FindStringSubmatch(strings.Join(strings.Fields(strings.ToLower(text)), " "))
	budget.P95, err = parsePositiveDuration(parts[1])
	if err == nil && parts[2] != "" {
		budget.Median, err = parsePositiveDuration(parts[3])
	}
	if err == nil && parts[4] != "" {
		budget.Election, err = parsePositiveDuration(parts[5])
		if err == nil && budget.Election > budget.P95 {
			err = fmt.Errorf("election (%s) is part of the outage and cannot exceed its limit (%s)", budget.Election, budget.P95)
		}
	}
	return budget, err
}

func parsePositiveDuration(text string) (time.Duration, error) {
	d, ok := bounded.ParseDuration(text)
	if !ok {
		return 0, fmt.Errorf(`%q is not a positive duration with a unit: write, for example, "1.5s" or "8s, median 2s"`, text)
	}
	return d, nil
}

// keysByLine returns the top-level keys of a file in the order of their lines.
func keysByLine[V any](s *bounded.Source, values map[string]V) []string {
	keys := slices.Sorted(maps.Keys(values))
	slices.SortStableFunc(keys, func(a, b string) int { return s.Line(a) - s.Line(b) })
	return keys
}
