package trial

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault/inject"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// This file limits what an overloaded machine can explain. Within those limits a timing failure is inconclusive, so
// that the run raises no false alarm. It never counts as met, and the trial is never repeated.

const (
	// leaderLease is how long a Raft leader keeps its role without contact to its followers, and oneElection how long
	// the budgets allow for the election after that. Both are for performance_multiplier 1.
	leaderLease = 500 * time.Millisecond
	oneElection = 6 * time.Second
)

// slowdown is the factor by which an overloaded machine may have lengthened the times of a trial.
func (r Result) slowdown() float64 { return timeline.Slowdown(r.Contention) }

// pause returns the delay that a stall of the machine can explain: the length of the stall, plus one election if it
// outlasted the raft leader's lease. If Vault runs on another machine (Apart), only the prober stalled.
func (r Result) pause() time.Duration {
	switch {
	case r.Late <= conformance.MaxLateness:
		return 0
	case r.Apart, r.Vault.Standalone, r.Late < leaderLease*time.Duration(max(r.Vault.Multiplier(), 1)):
		return r.Late
	default:
		return r.Late + ElectionTime(r.Vault, oneElection)
	}
}

// atBest returns the shortest outage that the trial might have had on an idle machine. An outage that is still
// open is not shortened, because the trial already waited for it to end.
func (r Result) atBest() probe.Window {
	w := r.Outage
	if w.Open {
		return w
	}
	withoutContention := time.Duration(float64(w.Length()) / r.slowdown())
	w.End = w.Start.Add(w.Served + max(0, min(withoutContention, w.Length()-r.pause())))
	return w
}

// atWorst returns the budget extended by the delay that the machine's load can explain.
func (r Result) atWorst(budget time.Duration) time.Duration {
	return max(time.Duration(float64(budget)*r.slowdown()), budget+r.pause())
}

// overload returns the evidence that the machine was overloaded during the trial, or "" if it was not.
func (r Result) Overload() string {
	return conformance.Machine{Late: r.Late, Contention: r.Contention}.Overload()
}

// overload is Result.Overload for any period while the load runs, such as that of one slow request.
func overload(r *conformance.Case, from, to time.Time) string {
	return r.Traffic.Machine(r.Log.Since(from), from, to).Overload()
}

// onlySlow returns an error if an outage is still open only because an overloaded machine delays requests: in its last
// seconds most of them succeeded, and the others timed out. Such a trial does not show that Vault failed to recover.
func onlySlow(res Result, overloadSince func(time.Time) string) error {
	if !res.Outage.Open {
		return nil
	}
	from := res.End.Add(-inject.Baseline)
	total, succeeded := 0, 0
	for _, e := range res.Events {
		if e.Kind != timeline.Operation || e.At.Before(from) || !e.At.Before(res.End) {
			continue
		}
		total++
		if e.OK {
			succeeded++
		} else if !probe.TimedOut(e) {
			return nil
		}
	}
	overload := overloadSince(from)
	if 2*succeeded <= total || overload == "" {
		return nil
	}
	return fmt.Errorf("after %s, requests were still slow when the trial ended, but %d of the last %d succeeded and %s",
		res.ID, succeeded, total, overload)
}

// atBest returns the results with the delay that the machine's load can explain subtracted from each outage.
func atBest(results []Result) []Result {
	best := slices.Clone(results)
	for i, res := range best {
		best[i].Outage = res.atBest()
		best[i].deducted = res.Outage.Length() - best[i].Outage.Length()
	}
	return best
}

// lasted formats the outage length for a message: the measured value, as in the report's fault table, and the
// evaluated value if that is shorter.
func (r Result) lasted() string {
	evaluated := r.Outage.Length()
	if r.deducted == 0 && r.Outage.Served > 0 {
		return fmt.Sprintf("%s in total, over %s", Round(evaluated), Round(evaluated+r.Outage.Served))
	} else if r.deducted == 0 {
		return Round(evaluated).String()
	}
	return fmt.Sprintf("%s (%s after subtracting possible delays from the overloaded machine)", Round(evaluated+r.deducted), Round(evaluated))
}

// inconclusiveIfOverloaded makes the error for an overrun inconclusive if the machine was overloaded during one of the trials.
func inconclusiveIfOverloaded(r *conformance.Case, results []Result, overrun error) error {
	for _, res := range slices.Backward(byOutage(results)) {
		if why := res.Overload(); why != "" {
			return r.Overloaded("%w; but the machine was overloaded during %s: %s; rerun with less load on it", overrun, res.ID, why)
		}
	}
	return overrun
}

// InTime calls evaluate to check a trial against a budget and any other requirements. An error is
// inconclusive if an overloaded machine may have caused it, that is, if evaluate accepts the trial with a budget
// extended for the machine's load.
func InTime(r *conformance.Case, res Result, budget time.Duration, evaluate func(budget time.Duration) error) error {
	err := res.explained(evaluate(budget))
	if err == nil {
		return nil
	}
	if longest := res.atWorst(budget); evaluate(longest) != nil {
		return inconclusiveIfMultiplierUnknown(r, err, evaluate(longest+r.Unsure))
	}
	if r.Unsure > 0 && res.Overload() == "" && evaluate(budget+r.Unsure) == nil {
		return inconclusiveIfMultiplierUnknown(r, err, nil)
	}
	return inconclusiveIfOverloaded(r, []Result{res}, err)
}

// InconclusiveIfBusy makes a failure inconclusive if the machine was overloaded between from and to, because a
// stalled machine can reorder events. It returns nil if failure is nil.
func InconclusiveIfBusy(r *conformance.Case, events []timeline.Event, from, to time.Time, failure error) error {
	if failure == nil {
		return nil
	}
	// The prober takes two samples per second, and whatever delayed Vault began earlier.
	if why := r.Traffic.Machine(events, from.Add(-time.Second), to.Add(time.Second)).Overload(); why != "" {
		return r.Overloaded("%w; but the machine was overloaded: %s; rerun with less load on it", failure, why)
	}
	return failure
}

// whyInconclusive returns why the outage of a trial is inconclusive: an incomplete load, or an overrun that an overloaded
// machine or an unknown performance_multiplier can explain. It returns "" if the outage counts.
func whyInconclusive(load error, res Result, budget, more time.Duration) string {
	switch {
	case load != nil:
		return strings.ReplaceAll(load.Error(), "\n", "; ")
	case res.Outage.Open || budget == 0 || res.Outage.Length() <= budget && !res.Outage.CutShort:
		return ""
	case res.atBest().Length() <= budget:
		return res.Overload()
	case res.atBest().Length() <= budget+more:
		return hiddenMultiplier(res.Vault)
	default:
		return ""
	}
}
