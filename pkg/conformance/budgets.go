package conformance

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// Budget limits the outages that a check measures. An outage lasts from the first failed operation to the first
// successful one through the active Service. The limits apply to the sum of each trial's outages.
//
// The built-in budgets, in [Check].Budget, assume the hardened stack: Raft with performance_multiplier = 1, and the
// sidecar that corrects labels. A run extends them for a Vault that has neither and for a cluster with slow routing, and
// its report states by how much and why. A budget from a budgets file is never extended.
type Budget struct {
	// P95 limits the 95th percentile of the trials, which is the longest one if there are fewer than twenty.
	P95 time.Duration
	// Median limits the median of three or more trials, where the typical outage must be much shorter than P95. Zero
	// means no limit. It is extended for a Vault without the sidecar, and for storage whose lock the pods poll. See
	// also [MedianNoise].
	Median time.Duration
	// Election is the part of P95 that pods spend waiting for Raft's timers, before a follower requests votes and before
	// it retries. The heartbeat and election timeouts are 1s times performance_multiplier, and each timer runs for one
	// to two timeouts. This part is therefore multiplied by the Vault's performance_multiplier, which defaults to 5. With
	// other storage it is replaced by the time until the lock of a dead pod expires. Zero means that the budget is fixed.
	Election time.Duration
	// Unsure is how much longer than P95 an outage may last with Raft's default performance_multiplier. It is zero
	// unless the Vault's multiplier is unknown.
	Unsure time.Duration
	// Unseal means that P95 includes unsealing restarted pods, so it is extended if the unsealer runs on a schedule.
	Unseal bool
	// BeforeRouting means that P95 ends with an election, a label or an EndpointSlice. Other budgets with Election end
	// when clients are served, so they are extended on a cluster that is slow to apply a change of a Service.
	BeforeRouting bool
}

// MedianNoise is the margin above a built-in limit on a median that counts as noise. A graceful failover includes up
// to one sync period of kube-proxy, and takes about 1 s longer on two busy cores than on idle ones.
const MedianNoise = time.Second

// Budgets maps check IDs to their budgets.
type Budgets map[string]Budget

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
	for _, c := range catalogue {
		if c.check.Budget != (Budget{}) {
			budgets[c.check.ID] = c.check.Budget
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
			case !hasBudget && lookup(id).kind == "":
				return s.Errorf(key, "unknown check %q: %s", key, listHint)
			case repeated:
				return s.Errorf(key, "%s is set twice: remove one of them", id)
			case err != nil:
				return s.Errorf(key, "invalid budget for %s: %v", id, err)
			case !hasBudget && !lookup(id).injectsFault():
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
func parseBudget(text string) (budget Budget, err error) {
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
