package conformance

import (
	"cmp"
	"maps"
	"path/filepath"
	"time"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// Estimate describes what the run time of a check depends on. It affects only the plan and the progress output.
type Estimate struct {
	// Walk means that the check runs for Options.Walk.
	Walk bool
	// EveryPod means that the check has at least one trial for each Vault pod, unless [Case.SingleTrial] is true.
	EveryPod bool
	// TrialsOf is the ID of a check whose trials this one also evaluates. The one that runs first performs them.
	TrialsOf string
	// TokenExpiry is the time from the start of the area's first check until a token expires that this check waits for.
	TokenExpiry time.Duration
}

func estimateOf(id string) Estimate { return lookup(id).check.Estimate }

// trialOwner returns the ID under which the trials of a check are recorded.
func trialOwner(id string) string { return cmp.Or(estimateOf(id).TrialsOf, id) }

// durationHistory is the number of earlier runs from which check durations are read.
const durationHistory = 3

// durations returns the run times that the latest runs in a directory measured. trials holds this run's number of
// trials for checks that have several; a time measured with another number is ignored.
func durations(artifacts string, trials map[string]int) map[string]time.Duration {
	takes := map[string]time.Duration{}
	runs, _ := runsIn(artifacts) // without earlier runs, the forecast uses Check.Duration
	for _, id := range runs[max(0, len(runs)-durationHistory):] {
		r, err := report.Load(filepath.Join(artifacts, id))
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
	for _, c := range catalogue {
		if shared, measured := takes[c.check.Estimate.TrialsOf]; measured {
			takes[c.check.ID] = shared
		}
	}
	return takes
}

// trials returns how many times a check disrupts Vault.
func (s *session) trials(c registered) int {
	if c.kind != Chaos {
		return 1
	}
	trials := cmp.Or(s.opts.Trials, c.check.Trials, 1)
	if c.check.Estimate.EveryPod && !s.singleTrial {
		return max(trials, s.traits.Replicas)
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
func (s *session) estimate(c registered) time.Duration {
	takes := cmp.Or(c.check.Duration, defaultDuration)
	if c.disruption(s.traits) == "" {
		return takes
	}
	if c.check.Estimate.Walk {
		return s.opts.Walk
	}
	trial := takes/time.Duration(max(c.check.Trials, 1)) + s.traits.UnsealEvery
	if c.kind == Chaos && withoutStandby(s.traits) == "" {
		trial += perMultiplier*time.Duration(max(s.traits.Multiplier(), 1)-1) + s.traits.Lock().Life
		if s.measuresOnly(c.check) {
			trial += unfencedFaultTime
		}
	}
	return trial * time.Duration(s.trials(c))
}

// loadLifetime is how long the load may run. A token that crosses the network without TLS should not outlive the run by
// much, so a Vault without TLS gets a generous multiple of the estimate instead of the longest run.
func (s *session) loadLifetime() time.Duration {
	if !s.traits.Plaintext {
		return longestRun
	}
	return min(4*s.plan().Duration, longestRun).Round(time.Minute)
}

// forecast returns the expected duration of each check. A check that will not run gets one millisecond.
func (s *session) forecast(checks []registered) map[string]time.Duration {
	trials := map[string]int{}
	for _, c := range checks {
		if c.kind == Chaos && c.check.Trials > 1 {
			trials[c.check.ID] = s.trials(c)
		}
	}
	takes := durations(s.opts.Artifacts, trials)
	for _, c := range checks {
		if why, _ := s.inapplicable(c.check); why != "" || s.lacksUnsealer(c) {
			takes[c.check.ID] = time.Millisecond
		} else if takes[c.check.ID] == 0 || c.check.Estimate.Walk {
			takes[c.check.ID] = s.estimate(c)
		}
	}
	return takes
}
