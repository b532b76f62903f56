package run

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault/alerts"
	"github.com/vaultproof/vaultproof/pkg/fault/catalog"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/cmdline"
)

// gameDayCheck injects the faults of --faults, after gameDayRehearsal has shown that a restarted pod returns.
const gameDayCheck, gameDayRehearsal = "RES-13", "REH-01"

// FaultNames returns the values of --faults.
func FaultNames() []string { return slices.Sorted(maps.Keys(conformance.NamedFaults)) }

// checkGameDay refuses a flag of a game day that is wrong, or that would have no effect.
func checkGameDay(o conformance.Options) error {
	day := o.GameDay
	for _, name := range day.Faults {
		if conformance.NamedFaults[name].Check == "" {
			return fmt.Errorf("--faults: unknown fault %q: choose from %s", name, strings.Join(FaultNames(), ", "))
		}
	}
	for _, entry := range day.ExpectAlerts {
		only, name, limited := alerts.CutFault(entry)
		if limited && (name == "" || !slices.Contains(day.Faults, only)) {
			return fmt.Errorf("--expect-alerts %q: write ALERT, or FAULT=ALERT with a fault of --faults", entry)
		}
		_, err := alerts.Select(o.Namespace, []string{name})
		if err != nil {
			return fmt.Errorf("--expect-alerts: %w", err)
		}
	}
	switch held := heldFaults(day); {
	case day.Hold > 0 && held == 0:
		return errors.New("--hold requires --faults with a fault that lasts, such as zone-loss")
	case day.Hold*time.Duration(held) > cmdline.LongestWalk:
		return fmt.Errorf("the faults would last more than %s in total: shorten --hold", cmdline.LongestWalk)
	case len(day.Faults) > 0 && o.Trials > 1:
		return errors.New("--faults injects each fault once: omit --trials, and repeat a name to repeat its fault")
	case len(day.ExpectAlerts) > 0 && (len(day.Faults) == 0 || o.Prometheus == ""):
		return errors.New("--expect-alerts requires --faults and --prometheus")
	case o.StopIf != "" && o.Prometheus == "":
		return errors.New("--stop-if requires --prometheus")
	case o.PrometheusTokenFile != "" && o.Prometheus == "":
		return errors.New("--prometheus-token-file requires --prometheus")
	case o.Prometheus == "":
		return nil
	}
	err := prometheusOf(o).Check()
	if err != nil {
		return fmt.Errorf("--prometheus %w", err)
	}
	return nil
}

func prometheusOf(o conformance.Options) alerts.Server {
	return alerts.Server{Address: o.Prometheus, TokenFile: o.PrometheusTokenFile}
}

func heldFaults(day conformance.GameDay) (count int) {
	for _, name := range day.Faults {
		if conformance.NamedFaults[name].Lasts {
			count++
		}
	}
	return count
}

// selectGameDay replaces the selection with the checks of --faults, unless --run-checks has made it.
func (pl *planner) selectGameDay() error {
	if len(pl.opts.GameDay.Faults) == 0 {
		return nil
	}
	globs := append(slices.Clone(pl.opts.RunChecks), gameDayCheck)
	rehearses := len(pl.opts.RunChecks) == 0 && slices.Contains(pl.required, gameDayRehearsal)
	pl.opts.RunChecks = globs
	var err error
	pl.selected, err = chosen(pl.required, globs, conformance.Checks())
	if err == nil && !pl.selects(gameDayCheck) {
		return errors.New("--run-checks excludes " + gameDayCheck + ", which injects --faults: remove the entry that starts with !")
	}
	if err == nil && rehearses { // not as a request, because it does not apply to every Vault
		pl.selected, err = match([]string{gameDayCheck, gameDayRehearsal}, conformance.Checks())
	}
	return err
}

// runsGameDay reports whether a check injects the faults of --faults in this run.
func (pl *planner) runsGameDay(id string) bool {
	return id == gameDayCheck && len(pl.opts.GameDay.Faults) > 0
}

// untimedOf returns the changes of a check that have no timer. Of the named faults, only a drain makes one.
func (pl *planner) untimedOf(c conformance.Check) conformance.Untimed {
	switch {
	case !pl.runsGameDay(c.ID):
		return c.Untimed
	case slices.Contains(pl.opts.GameDay.Faults, string(catalog.NodeDrain)):
		return conformance.CordonedNode
	}
	return 0
}

// describeGameDay returns the disruption for the plan.
func describeGameDay(day conformance.GameDay) string {
	what := "injects " + strings.Join(day.Faults, ", ") + " at the active pod"
	if day.Hold > 0 {
		what += ", and holds each fault that lasts for " + day.Hold.String()
	}
	return what
}

// addAlerts ends the watch of Prometheus, and gives each fault its alerts.
func (rn *runner) addAlerts(ctx context.Context, faults []report.Fault) {
	defer rn.vault.Alerts.Close()
	for i, f := range faults {
		end := f.RecoveredAt
		if end.IsZero() {
			end = time.Now()
		}
		if !f.InjectedAt.IsZero() {
			faults[i].Alerts = rn.vault.Alerts.During(ctx, f.InjectedAt, end)
		}
	}
}
