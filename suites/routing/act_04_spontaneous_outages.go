package routing

import (
	"fmt"
	"slices"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

// lookBack is how far operations are examined before a quiet period, to distinguish an outage that starts in it from
// the tail of one that a fault caused.
const lookBack = 10 * time.Second

// outagesWithoutFault returns the outages that began while no check was disrupting Vault. Events must be in time order. No
// trial covers these outages: a trial ends soon after its fault, and the next starts only when Vault is healthy.
func outagesWithoutFault(events []timeline.Event, from, to time.Time) []probe.Window {
	var found []probe.Window
	since := func(at time.Time) int {
		i, _ := slices.BinarySearchFunc(events, at, func(e timeline.Event, at time.Time) int { return e.At.Compare(at) })
		return i
	}
	for _, l := range trial.Lulls(events, from, to) {
		early := l.From.Add(-lookBack)
		for _, w := range probe.Outages(events[since(early):since(l.To)], early, l.To) {
			if !w.Start.Before(l.From) {
				found = append(found, w)
			}
		}
	}
	return found
}

// spontaneousOutages returns the outages that began without a fault, each with the state of the machine at that time.
func spontaneousOutages(
	r *conformance.Case, events []timeline.Event, from, to time.Time, traits target.Traits,
) (all []trial.Result, longest trial.Result) {
	for _, w := range outagesWithoutFault(events, from, to) {
		if r.Traffic.Expired(w.End) != nil {
			break
		}
		all = append(all, trial.Result{
			ID: "that outage", At: w.Start, End: w.End, Outage: w, Vault: traits,
			Late: r.Traffic.Lateness(w.Start, w.End), Contention: r.Traffic.Contention(events, w.Start, w.End), Apart: r.Traffic.Apart,
		})
		if w.Length() > longest.Outage.Length() {
			longest = all[len(all)-1]
		}
	}
	return all, longest
}

// describeOutage describes an outage that did not fail the check, with the state of the machine as evidence.
func describeOutage(res trial.Result, budget time.Duration) string {
	w := res.Outage
	what := fmt.Sprintf("no fault was being injected, but Vault was unavailable for %s starting at %s (budget %s; first error: %s).",
		trial.Round(w.Length()), trial.Clock(w.Start), budget, w.FirstError)
	if evidence := res.Overload(); evidence != "" {
		return what + " The machine was overloaded: " + evidence + "."
	}
	return what + " The prober measured no overload: check Vault's logs for that period."
}

// endWithinBudget fails for an outage over budget. It is inconclusive if an overloaded machine explains the length.
func endWithinBudget(r *conformance.Case) OmegaMatcher {
	return conformance.Matcher(func(outages []trial.Result) error {
		var wrong []error
		for _, res := range outages {
			wrong = append(wrong, trial.InTime(r, res, r.Budget, func(budget time.Duration) error {
				return checkUnprovokedOutage(res.Outage, budget)
			}))
		}
		return trial.JoinErrors(wrong)
	})
}

// checkUnprovokedOutage checks one such outage against the budget.
func checkUnprovokedOutage(w probe.Window, budget time.Duration) error {
	if w.Length() <= budget {
		return nil
	}
	return fmt.Errorf("no fault was being injected, but an outage began at %s and lasted %s, budget %s; "+
		"%s; check Vault's logs for that period",
		trial.Clock(w.Start), trial.Round(w.Length()), budget, w.Describe())
}
