package run

import (
	"cmp"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault/inject"
	"github.com/vaultproof/vaultproof/pkg/report"
)

func estimateOf(id string) conformance.Estimate { return lookup(id).Check.Estimate }

// trialOwner returns the ID under which the trials of a check are recorded.
func trialOwner(id string) string { return cmp.Or(estimateOf(id).TrialsOf, id) }

// durationHistory is the number of earlier runs from which check durations are read.
const durationHistory = 3

// durations returns the run times that the latest runs in a directory measured. trials holds this run's number of
// trials for checks that have several; a time measured with another number is ignored.
func durations(artifacts string, trials map[string]int) map[string]time.Duration {
	takes := map[string]time.Duration{}
	// Without earlier runs, the forecast uses Check.Duration.
	runs, _ := fs.Glob(os.DirFS(artifacts), "[0-9]*t[0-9]*-*/"+conformance.TimelineFile)
	for _, timeline := range runs[max(0, len(runs)-durationHistory):] {
		r, err := report.Load(filepath.Join(artifacts, filepath.Dir(timeline)))
		if err != nil {
			continue // it is only a forecast
		}
		faults := map[string]int{}
		for _, f := range r.Faults {
			faults[f.Check]++
		}
		longest := map[string]time.Duration{} // by the owner of the trials
		for _, c := range r.Checks {
			n, several := trials[c.ID]
			owner := trialOwner(c.ID)
			// Checks that did not pass may have ended early, and the wait for a token depends on the other checks.
			if c.Status == report.Passed && c.Seconds > 0 && len(c.Repeated) == 0 &&
				estimateOf(c.ID).TokenExpiry == 0 && (!several || faults[owner] == n) {
				longest[owner] = max(longest[owner], time.Duration(c.Seconds*float64(time.Second)))
			}
		}
		maps.Copy(takes, longest)
	}
	for _, c := range registry.Checks {
		if shared, measured := takes[c.Check.Estimate.TrialsOf]; measured {
			takes[c.Check.ID] = shared
		}
	}
	return takes
}

// trials returns how many times a check disrupts Vault.
func (pl *planner) trials(c registered) int {
	if c.Kind != conformance.Chaos {
		return 1
	}
	trials := cmp.Or(pl.opts.Trials, c.Check.Trials, 1)
	if c.Check.Estimate.EveryPod && !pl.singleTrial {
		return max(trials, pl.traits.Replicas)
	}
	return trials
}

const (
	// perMultiplier is how much longer a failover usually takes with each step of raft's performance_multiplier.
	perMultiplier = 2 * time.Second
	// unfencedFaultTime is how much longer a fault typically lasts without a label fence to route around it.
	unfencedFaultTime = 30 * time.Second
)

// estimate returns the expected duration of a check on the target, based on its duration on the hardened stack.
func (pl *planner) estimate(c registered) time.Duration {
	takes := cmp.Or(c.Check.Duration, defaultDuration)
	if c.Disruption(pl.traits) == "" {
		return takes
	}
	if day := pl.opts.GameDay; pl.runsGameDay(c.Check.ID) {
		return day.Hold*time.Duration(heldFaults(day)) + time.Minute*time.Duration(len(day.Faults))
	}
	if c.Check.Estimate.Walk {
		return pl.opts.Walk
	}
	trial := takes/time.Duration(max(c.Check.Trials, 1)) + pl.traits.UnsealEvery
	if c.Kind == conformance.Chaos && withoutStandby(pl.traits) == "" {
		trial += perMultiplier*time.Duration(max(pl.traits.Multiplier(), 1)-1) + pl.traits.Lock().Life
		if pl.measuresOnly(c.Check) {
			trial += unfencedFaultTime
		}
	}
	return trial * time.Duration(pl.trials(c))
}

// loadLifetime is how long the load may run. A token that crosses the network without TLS should not outlive the run by
// much, so a Vault without TLS gets a generous multiple of the estimate instead of the longest run.
func (pl *planner) loadLifetime() time.Duration {
	if !pl.traits.Plaintext {
		return longestRun
	}
	return min(4*pl.preview().Duration, longestRun).Round(time.Minute)
}

// forecast returns the expected duration of each check. A check that will not run gets one millisecond.
func (pl *planner) forecast(checks []registered) map[string]time.Duration {
	trials := map[string]int{}
	for _, c := range checks {
		if c.Kind == conformance.Chaos && c.Check.Trials > 1 {
			trials[c.Check.ID] = pl.trials(c)
		}
	}
	takes := durations(pl.opts.Artifacts, trials)
	for _, c := range checks {
		if why, _ := pl.inapplicable(c.Check); why != "" || pl.lacksUnsealer(c) {
			takes[c.Check.ID] = time.Millisecond
		} else if takes[c.Check.ID] == 0 || c.Check.Estimate.Walk {
			takes[c.Check.ID] = pl.estimate(c)
		}
	}
	return takes
}

// backoffNote describes the only restart that MaxInjections does not count.
const backoffNote = "After a fault that restarts a container, the run may also delete that pod to reset the kubelet's backoff."

// maxInjections returns how often a check disrupts Vault at most. A trial that is discarded injects nothing.
func (pl *planner) maxInjections(c registered) int {
	declared, count := c.Check.Injections, pl.trials(c)
	standbys := max(pl.traits.Replicas-1, 0)
	round := declared.Fixed + declared.PerStandby*standbys
	undeclared := c.Custom && c.Kind == conformance.Chaos && declared == conformance.Injections{}
	switch {
	case pl.runsGameDay(c.Check.ID):
		count = len(pl.opts.GameDay.Faults)
	case c.Check.Estimate.Walk:
		count = max(int(pl.opts.Walk/time.Minute), round)
	case round > 0 && declared.Rounds:
		count = (count + round - 1) / round * round
	case round > 0:
		count = round
	case (declared.UntilTakeover || undeclared) && !pl.traits.Standalone:
		count = max(count, inject.MaxReelections)
	}
	return count + declared.Extra
}

// MaxInjections returns the largest number of faults and restarts that the checks inject. Shared trials count once.
func (p Plan) MaxInjections() (total int) {
	byOwner := map[string]int{}
	for _, d := range p.Disruptions {
		owner := trialOwner(d.Check)
		byOwner[owner] = max(byOwner[owner], d.MaxInjections)
	}
	for _, count := range byOwner {
		total += count
	}
	return total
}
