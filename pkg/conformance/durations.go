package conformance

import (
	"cmp"
	"path/filepath"
	"time"

	"github.com/vaultproof/vaultproof/pkg/report"
)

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
		faults[endpointCheck] = faults[powerOffCheck]
		shared := 0.0
		for _, c := range r.Checks {
			n, several := trials[c.ID]
			// Checks that did not pass may have ended early, and the time of expiryCheck depends on the others.
			if c.Status != report.Passed || c.Seconds <= 0 || len(c.Repeated) > 0 || c.ID == expiryCheck || several && faults[c.ID] != n {
				continue
			}
			takes[c.ID] = time.Duration(c.Seconds * float64(time.Second))
			if c.ID == powerOffCheck || c.ID == endpointCheck {
				shared = max(shared, c.Seconds)
				takes[powerOffCheck] = time.Duration(shared * float64(time.Second))
				takes[endpointCheck] = takes[powerOffCheck]
			}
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
	if c.check.ID == drainCheck && !s.singleTrial {
		return max(trials, s.traits.Replicas)
	}
	return trials
}

const (
	// perMultiplier is how much longer a failover usually takes with each step of raft's performance_multiplier.
	perMultiplier = 2 * time.Second
	// unbypassed is how much longer a fault typically lasts without a label fence to route around it.
	unbypassed = 30 * time.Second
)

// estimate returns the expected duration of a check on the target, based on its duration on the hardened stack.
func (s *session) estimate(c registered) time.Duration {
	takes := cmp.Or(c.check.Duration, defaultDuration)
	if c.disruption(s.traits) == "" {
		return takes
	}
	if c.check.ID == walkCheck {
		return s.opts.Walk
	}
	trial := takes/time.Duration(max(c.check.Trials, 1)) + s.traits.UnsealEvery
	if c.kind == Chaos && withoutStandby(s.traits) == "" {
		trial += perMultiplier*time.Duration(max(s.traits.Multiplier(), 1)-1) + s.traits.Lock().Life
		if s.measuresOnly(c.check) {
			trial += unbypassed
		}
	}
	return trial * time.Duration(s.trials(c))
}

const (
	// walkCheck runs for the duration of --walk.
	walkCheck = "RES-13"
	// drainCheck drains the node of every Vault pod at least once, even if --trials is lower.
	drainCheck = "RES-03"
)

// loadLife is how long the load may run. A token that crosses the network without TLS should not outlive the run by
// much, so a Vault without TLS gets a generous multiple of the estimate instead of the longest run.
func (s *session) loadLife() time.Duration {
	if !s.traits.Plaintext {
		return longestRun
	}
	return min(4*s.plan().Duration, longestRun).Round(time.Minute)
}
