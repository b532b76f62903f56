package report

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// Stage is a part of a trial's time.
type Stage string

// The stages, in their usual order. StageTakeover is the election and the loading, if the run could not separate them.
// StageDecision lasts until a sidecar moves the leadership away from a degraded pod.
const (
	StageDecision Stage = "decision"
	StageElection Stage = "election"
	StageLoading  Stage = "loading"
	StageTakeover Stage = "takeover"
	StageRouting  Stage = "routing"
	StageRecovery Stage = "recovery"
)

// slowLoadingMS is several times what an empty Vault takes on a busy machine.
const slowLoadingMS = 1500

type period struct {
	stage Stage
	ms    float64
}

// periods divides the time from the injection to the recovery.
func (f Fault) periods() (all []period) {
	d, now := f.diagnosis(), 0.0
	until := func(stage Stage, ms *float64) {
		if ms != nil && *ms > now {
			all, now = append(all, period{stage, *ms - now}), *ms
		}
	}
	if d.Decision != nil {
		until(StageDecision, &d.Decision.AtMS)
	}
	began := now
	for _, load := range d.Loads {
		if served := f.Phases.FirstWrite; served != nil && now > began && load.FromMS > *served {
			break // a later failover is part of the recovery
		}
		until(StageElection, &load.FromMS)
		until(StageLoading, &load.ToMS)
	}
	if len(d.Loads) == 0 {
		until(StageTakeover, f.Phases.Elected)
	}
	if f.Phases.Elected != nil {
		until(StageRouting, f.Phases.FirstWrite)
		if f.Phases.FirstWrite == nil {
			until(StageRouting, &f.OutageMS)
		}
	}
	until(StageRecovery, new(max(f.sinceInjection(cmp.Or(f.RecoveredAt, d.End)), *cmp.Or(f.Phases.Unsealed, new(0.0)))))
	return all
}

// outagePeriods divides the outage, which starts later than the stages of periods. Their sum is the outage.
func (f Fault) outagePeriods() (all []period) {
	if len(f.intervals()) == 0 && f.OutageMS > 0 { // an older report does not state when its outage began
		return []period{{StageRecovery, f.OutageMS}}
	}
	for _, outage := range f.intervals() {
		start, end, from := f.sinceInjection(outage.Start), f.sinceInjection(outage.End), 0.0
		for _, p := range append(f.periods(), period{StageRecovery, math.Inf(1)}) {
			shared := min(from+p.ms, end) - max(from, start)
			from += p.ms
			switch last := len(all) - 1; {
			case shared <= 0:
			case last >= 0 && all[last].stage == p.stage:
				all[last].ms += shared
			default:
				all = append(all, period{p.stage, shared})
			}
		}
	}
	return all
}

func (f Fault) intervals() []Interval { return *cmp.Or(f.Outages, new([]Interval)) }

func totalsOf(periods []period) map[Stage]float64 {
	total := map[Stage]float64{}
	for _, p := range periods {
		total[p.stage] += p.ms
	}
	return total
}

// sinceInjection returns a time in milliseconds after the injection.
func (f Fault) sinceInjection(at time.Time) float64 {
	return float64(at.Sub(f.InjectedAt).Microseconds()) / 1000
}

// Slow reports whether the outage exceeded one of its limits, or a new leader took long to load.
func (f Fault) Slow() bool {
	return f.BudgetMS > 0 && (f.LowerBound || f.OutageMS > f.BudgetMS) ||
		f.MedianBudgetMS > 0 && f.OutageMS > f.MedianBudgetMS+f.MedianNoiseMS ||
		slices.ContainsFunc(f.diagnosis().Loads, func(l Loading) bool { return l.ToMS-l.FromMS > slowLoadingMS })
}

// LongestStage returns where most of the trial's time went, and a sentence about it without a period. The stages of the
// failover count only while clients were not served, so that they agree with the outage.
func (f Fault) LongestStage() (longest Stage, text string) {
	total := totalsOf(f.periods())
	shares := total
	if len(f.intervals()) > 0 {
		shares = totalsOf(f.outagePeriods())
	}
	var parts []string
	failover := 0.0
	for _, stage := range []Stage{StageDecision, StageElection, StageLoading, StageTakeover, StageRouting} {
		failover += total[stage]
		if shares[stage] > 0 && f.OutageMS > 0 {
			parts = append(parts, string(stage)+" "+span(shares[stage]))
		}
		if shares[stage] > shares[longest] {
			longest = stage
		}
	}
	// Clients are normally served during the recovery, so it explains a slow outage only if the failover cannot.
	if total[StageRecovery] > total[longest] && (!f.Slow() || f.OutageMS > 2*failover) || longest == "" {
		longest = StageRecovery
	}
	text = f.describeStage(longest, span(shares[longest]), span(failover+total[StageRecovery]))
	if len(parts) > 0 {
		text += " (" + strings.Join(parts, ", ") + ")"
	}
	return longest, text
}

func (f Fault) describeStage(stage Stage, took, entire string) string {
	leader, loads := cmp.Or(f.Successor, "the new leader"), f.diagnosis().Loads
	switch {
	case stage == StageDecision:
		return "The sidecar of " + f.Diagnosis.Decision.Pod + " took " + took + " to decide on a failover"
	case stage == StageElection:
		return "Vault took " + took + " to elect a leader"
	case stage == StageLoading && len(loads) > 1:
		return fmt.Sprintf("Vault spent %s loading its mounts and other state, and elected a leader %d times", took, len(loads))
	case stage == StageLoading:
		return "After its election, " + loads[0].Pod + " spent " + took + " loading its mounts and other state"
	case stage == StageTakeover:
		return "No pod became active for " + took
	case stage == StageRouting:
		return "Clients did not reach " + leader + " for " + took + " after it became active"
	case f.RecoveredAt.IsZero():
		return "Vault had not recovered after " + entire
	case f.Phases.Elected == nil && f.Successor == "" && f.OutageMS > 0:
		return "No other pod took over, and the fault and the recovery lasted " + entire
	}
	return "The fault and the recovery lasted " + entire
}
