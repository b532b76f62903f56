package run

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/report"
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
			case lookup(id).Kind == "" && report.Removal(id) != "":
				s.Warnf(key, "delete this line, because %s", report.Removal(id))
				continue
			case !hasBudget && lookup(id).Kind == "":
				return s.Errorf(key, "unknown check %q: %s", key, listHint)
			case repeated:
				return s.Errorf(key, "%s is set twice: remove one of them", id)
			case err != nil:
				return s.Errorf(key, "invalid budget for %s: %v", id, err)
			case !hasBudget && !lookup(id).InjectsFault():
				return s.Errorf(key, "%s injects no fault and has no built-in budget to override: correct the ID, or remove the line", id)
			case budget.Median > budget.P95:
				return s.Errorf(key, "the median of %s (%s) exceeds the limit for the longest outage (%s): swap the values",
					id, budget.Median, budget.P95)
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

const (
	// defaultRoutingDelay is the routing delay that the built-in budgets include: kube-proxy's default minSyncPeriod.
	defaultRoutingDelay = time.Second
	// routingTimeout bounds the measurement, including the start of its pod.
	routingTimeout = 4 * time.Minute
)

// allowForRouting measures the cluster's routing delay before any fault, and adds it to the built-in budgets.
func (in *inspector) allowForRouting(ctx context.Context) error {
	budgets := &in.plan.budgets
	selected := in.plan.applicableIDs(conformance.Checks())
	if !slices.ContainsFunc(selected, func(id string) bool { return isChaos(id) && lookup(id).Check.Budget.Election > 0 }) {
		return nil
	}
	placement, err := in.vault.target.HelperPlacement(ctx)
	if err != nil {
		return err
	}
	measuring, cancel := context.WithTimeout(ctx, routingTimeout)
	defer cancel()
	opts := probe.Options{RunID: in.vault.runID, Image: in.vault.proberImage(in.plan.opts), Placement: placement}
	delay, err := probe.RoutingDelay(measuring, in.vault.target.Config, opts)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		in.results.remark("The budgets assume that the cluster applies a change of a Service within " + defaultRoutingDelay.String() +
			", because that could not be measured: " + bounded.Sentence(err) + ".")
		return nil
	}
	budgets.routing = routingAllowance(delay)
	if budgets.routing > 0 {
		before := budgets.current
		budgets.current, budgets.longer, _ = budgets.builtIn.effective(budgets.own, in.plan.traits, budgets.routing, selected)
		in.results.remark(fmt.Sprintf("This cluster takes %s to apply a change of a Service, as measured without Vault before any fault; "+
			"kube-proxy's minSyncPeriod is the usual cause. %s",
			delay.Round(100*time.Millisecond), routingRemark(budgets.routing, before, budgets.current, selected)))
	}
	return nil
}

// routingAllowance returns the whole seconds by which a measured delay exceeds the usual one. The measurement starts
// slightly after the change, so it is rounded up. Up to twice the usual delay may be noise.
func routingAllowance(delay time.Duration) time.Duration {
	if delay <= 2*defaultRoutingDelay {
		return 0
	}
	return (delay + time.Second - 1).Truncate(time.Second) - defaultRoutingDelay
}

// addRoutingDelay extends the budgets of outages that end when the Service routes to another pod, and their medians if
// toMedian is true.
func (b Budgets) addRoutingDelay(delay time.Duration, toMedian bool) {
	for id, budget := range b {
		if budget.Election == 0 || budget.BeforeRouting {
			continue
		}
		budget.P95 += delay
		if budget.Median > 0 && toMedian {
			budget.Median += delay
		}
		b[id] = budget
	}
}

// routingRemark describes how the allowance changed the budgets of the selected checks.
func routingRemark(allowance time.Duration, before, after Budgets, selected []string) string {
	var changes []string
	for _, id := range slices.Sorted(slices.Values(selected)) {
		if after[id].P95 != before[id].P95 {
			changes = append(changes, fmt.Sprintf("%s %s instead of %s", id, after[id].P95, before[id].P95))
		}
	}
	if len(changes) == 0 {
		return "No budget is extended for it."
	}
	return fmt.Sprintf("Clients wait that much longer in a failover, so the built-in budgets include an allowance of %s: %s.",
		allowance, strings.Join(changes, ", "))
}
