package trial

import (
	"context"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// simulatedCase returns a case that can run trials without a cluster.
func simulatedCase(trials int) *conformance.Case {
	return &conformance.Case{Trials: trials, Log: timeline.New(nil)}
}

func simulatedRunner(r *conformance.Case, run func(ctx context.Context, n int) (Result, error)) runner {
	return runner{
		r:            r,
		run:          func(ctx context.Context, n int, _ Plan) (Result, error) { return run(ctx, n) },
		resetBackoff: func(context.Context, Result) error { return nil },
		reach:        func(context.Context) error { return nil },
		proven:       r.Proven,
	}
}

func between(random *rand.Rand, low, high float64) float64 { return low + random.Float64()*(high-low) }

// machineModel draws the state of the machine before a fault, or during one.
type machineModel func(random *rand.Rand, duringFault bool) conformance.Machine

func idle(*rand.Rand, bool) conformance.Machine { return conformance.Machine{Contention: 1} }

// twoCores has a contention of 1.3 to 2.5 between faults, and of 3 to 10 during one.
func twoCores(random *rand.Rand, duringFault bool) conformance.Machine {
	if duringFault {
		return conformance.Machine{Contention: between(random, 3, 10)}
	}
	return conformance.Machine{Contention: between(random, 1.3, 2.5)}
}

// overloadedOften adds other work to twoCores half of the time.
func overloadedOften(random *rand.Rand, duringFault bool) conformance.Machine {
	if random.IntN(2) == 0 {
		return conformance.Machine{Contention: between(random, 6, 30), Late: time.Duration(between(random, 0, 2e9))}
	}
	return twoCores(random, duringFault)
}

// faultModel describes an outage as time spent on timers, and CPU time that contention stretches.
type faultModel struct {
	check          string
	trials         int
	budget, median time.Duration
	timers         func(*rand.Rand) float64 // seconds
	cpu            float64                  // seconds on an idle machine
}

// election takes 1 to 3 s to detect the loss of the leader, and 1 to 2 s more for each of up to two lost rounds.
func election(random *rand.Rand) float64 {
	seconds := between(random, 1, 3)
	for _, chance := range []float64{0.3, 0.1} {
		if random.Float64() < chance {
			seconds += between(random, 1, 2)
		}
	}
	return seconds
}

// handover is immediate, except for one in twenty, which is detected as stuck after 1 s and ends in an election.
func handover(random *rand.Rand) float64 {
	if random.IntN(20) == 0 {
		return 1 + election(random)
	}
	return 0.5
}

// healthyStack has the built-in budgets. Its CPU times are fitted to the median outages in the README.
var healthyStack = []faultModel{
	{"ACT-05", 1, 7 * time.Second, 0, election, 0.3},
	{"ACT-08", 1, 7 * time.Second, 0, election, 0.1},
	{"RES-01", 5, 8 * time.Second, 2 * time.Second, handover, 0.2},
	{"RES-02", 5, 7 * time.Second, 0, election, 0.3},
	{"RES-03", 3, 8 * time.Second, 2 * time.Second, handover, 0.3}, // the drains of the active pod
	{"RES-04", 5, 8 * time.Second, 0, election, 0.6},
	{"RES-05", 5, 8 * time.Second, 0, election, 0.5},
	{"RES-06", 1, 8 * time.Second, 0, election, 0.5},
	{"RES-08", 5, 20 * time.Second, 0, election, 4.5},
}

// passes runs the trials of each fault through the admission, the trial loop and the budgets. Vault and the machine have
// separate random sequences, so that a seed gives the same Vault on every machine.
func passes(t *testing.T, seed uint64, stack []faultModel, machine machineModel) bool {
	_, passed := runFaults(t, seed, stack, machine)
	return passed
}

// runFaults is passes, and also returns the trials by check.
func runFaults(t *testing.T, seed uint64, stack []faultModel, machine machineModel) (trials map[string][]Result, passed bool) {
	trials = map[string][]Result{}
	vault, host := rand.New(rand.NewPCG(seed, 1)), rand.New(rand.NewPCG(seed, 2))
	for _, f := range stack {
		r := simulatedCase(f.trials)
		r.MedianBudget, r.Noise = f.median, conformance.MedianNoise
		results, err := simulatedRunner(r, func(ctx context.Context, n int) (Result, error) {
			var before conformance.Machine
			a := admission{r: r, id: r.FaultID(f.check, n), overload: func(_, _ time.Time) string {
				before = machine(host, false)
				return before.Overload()
			}}
			if _, err := a.wait(ctx); err != nil {
				return Result{}, err
			}
			during := machine(host, true)
			res := outage(during.Late + time.Duration((f.timers(vault)+f.cpu*before.Contention)*float64(time.Second)))
			res.ID, res.Late, res.Contention = a.id, during.Late, during.Contention
			return res, nil
		}).repeat(t.Context(), Plan{Outage: f.budget}, Ended)
		if err != nil || HeldToBudget(r, results, f.budget) != nil {
			return nil, false
		}
		trials[f.check] = results
	}
	return trials, true
}

const simulatedRuns = 1000

func TestHealthyStackPassesOnTwoCores(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		passed := 0
		for seed := range uint64(simulatedRuns) {
			if passes(t, seed, healthyStack, twoCores) {
				passed++
			}
		}
		t.Logf("%d of %d runs passed", passed, simulatedRuns)
		if passed < simulatedRuns*95/100 {
			t.Errorf("%d of %d runs passed, want at least 95%%", passed, simulatedRuns)
		}
	})
}

// Each trial of the slow stack is slightly over budget with a probability of 0.4, so 0.6^5 = 7.8% of its runs pass.
func TestOverloadNeverHelpsASlowStack(t *testing.T) {
	slow := []faultModel{{check: "RES-02", trials: 5, budget: 7 * time.Second, cpu: 0.05, timers: func(random *rand.Rand) float64 {
		if random.Float64() < 0.4 {
			return 7.5
		}
		return 5
	}}}
	synctest.Test(t, func(t *testing.T) {
		passed := map[string]int{}
		for seed := range uint64(simulatedRuns) {
			for name, machine := range map[string]machineModel{"idle": idle, "two cores": twoCores, "overloaded": overloadedOften} {
				if !passes(t, seed, slow, machine) {
					continue
				}
				if passed[name]++; !passes(t, seed, slow, idle) {
					t.Errorf("seed %d passes on the machine %q, but not on an idle one", seed, name)
				}
			}
		}
		t.Logf("passes in %d runs: %v", simulatedRuns, passed)
		if got := passed["idle"]; got < 55 || got > 100 {
			t.Errorf("%d of %d runs passed on an idle machine, want about 78", got, simulatedRuns)
		}
	})
}

// halfLoaded is twoCores with a busy loop that takes half a core.
func halfLoaded(random *rand.Rand, duringFault bool) conformance.Machine {
	if duringFault {
		return conformance.Machine{Contention: between(random, 5, 12)}
	}
	return conformance.Machine{Contention: between(random, 2, 4.5)}
}

// gracefulFaults are the deletions and the drains of the active pod in a full run.
func gracefulFaults(timers func(*rand.Rand) float64, cpu float64) []faultModel {
	return []faultModel{
		{"RES-01", 5, 8 * time.Second, 2 * time.Second, timers, cpu},
		{"RES-03", 3, 8 * time.Second, 2 * time.Second, timers, cpu},
	}
}

// On this machine, a healthy handover takes 1.4 to 2.5 s, so about half of the medians are over 2 s.
func TestHealthyStackMeetsItsMediansOnAHalfLoadedMachine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		passed := 0
		for seed := range uint64(simulatedRuns) {
			if passes(t, seed, gracefulFaults(handover, 0.45), halfLoaded) {
				passed++
			}
		}
		t.Logf("%d of %d runs passed", passed, simulatedRuns)
		if passed < simulatedRuns*97/100 {
			t.Errorf("%d of %d runs passed, want at least 97%%", passed, simulatedRuns)
		}
	})
}

func TestSlowStackNeverMeetsItsMedians(t *testing.T) {
	machines := map[string]machineModel{"idle": idle, "half loaded": halfLoaded, "overloaded": overloadedOften}
	synctest.Test(t, func(t *testing.T) {
		for _, f := range gracefulFaults(func(random *rand.Rand) float64 { return between(random, 3.1, 4.5) }, 0) {
			for name, machine := range machines {
				for seed := range uint64(simulatedRuns) {
					if passes(t, seed, []faultModel{f}, machine) {
						t.Fatalf("%s passes with seed %d on the machine %q", f.check, seed, name)
					}
				}
			}
		}
	})
}
