package trial

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

// twoCoresWithStalls has the contention that was measured around the failovers of a full run, and a prober that is
// about 50 ms late, but up to 400 ms in one of twenty.
func twoCoresWithStalls(random *rand.Rand, duringFault bool) conformance.Machine {
	if !duringFault {
		return twoCores(random, false)
	}
	late := between(random, 0, 0.06)
	if random.IntN(20) == 0 {
		late = between(random, 0.06, 0.4)
	}
	return conformance.Machine{Contention: between(random, 3, 16), Late: time.Duration(late * float64(time.Second))}
}

// delayModel returns the seconds that a check measures in the n-th failover, apart from the prober's delay.
type delayModel func(random *rand.Rand, n int, contention float64) float64

// stackModel adds to the faults what ACT-11 measures in every failover, and ACT-12 in every power-off. ACT-04 needs no
// model: it repeats the comparison of each outage with its budget.
type stackModel struct {
	faults                  []faultModel
	label, staleConnections delayModel
}

// healthyLabel usually follows the pod's activation. It is fitted to exceed 1 s in about one of 27 failovers.
func healthyLabel(random *rand.Rand, _ int, contention float64) float64 {
	if random.IntN(4) > 0 {
		return 0
	}
	return between(random, 0, 0.12) * contention
}

// healthyConnections last until the client's timeout of 2 s.
func healthyConnections(random *rand.Rand, _ int, contention float64) float64 {
	return between(random, 0, 2) + 0.05*contention
}

// slowInEvery takes from low to high seconds in one of a number of failovers, and no time in the others.
func slowInEvery(failovers int, low, high float64) delayModel {
	return func(random *rand.Rand, n int, _ float64) float64 {
		if n%failovers > 0 {
			return 0
		}
		return between(random, low, high)
	}
}

// certified simulates a full run, and counts the failovers that its checks left out.
func certified(t *testing.T, seed uint64, stack stackModel, machine machineModel) (passed bool, leftOut int) {
	trials, passed := runFaults(t, seed, stack.faults, machine)
	if !passed {
		return false, 0
	}
	var failovers []Result
	for _, f := range stack.faults {
		failovers = append(failovers, trials[f.check]...)
	}
	random := rand.New(rand.NewPCG(seed, 3))
	check := func(budget time.Duration, failovers []Result, delay delayModel) error {
		r := &conformance.Case{Budget: budget}
		var samples []error
		for n, res := range failovers {
			took := res.Late + time.Duration(delay(random, n, res.Contention)*float64(time.Second))
			err := Sample(r, conformance.Machine{Late: res.Late, Contention: res.Contention}, tookAtMost(took))
			if conformance.IsOverloaded(err) {
				leftOut++
			}
			samples = append(samples, err)
		}
		return JoinSamples(r, samples)
	}
	err := errors.Join(check(time.Second, failovers, stack.label), check(3*time.Second, trials["RES-04"], stack.staleConnections))
	return err == nil, leftOut
}

func TestHealthyStackIsCertifiedInFullRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		passed, withAllSamples := 0, 0
		for seed := range uint64(simulatedRuns) {
			ok, leftOut := certified(t, seed, stackModel{healthyStack, healthyLabel, healthyConnections}, twoCoresWithStalls)
			if ok {
				passed++
			}
			if ok && leftOut == 0 {
				withAllSamples++
			}
		}
		t.Logf("%d of %d runs were certified, %d of them with every failover measured", passed, simulatedRuns, withAllSamples)
		if passed < simulatedRuns*19/20 {
			t.Errorf("%d of %d runs were certified, want at least 19 of 20", passed, simulatedRuns)
		}
	})
}

func TestSlowStackIsNeverCertifiedInFullRuns(t *testing.T) {
	slowElection := slices.Clone(healthyStack)
	slowElection[0].timers = func(random *rand.Rand) float64 { return between(random, 7.1, 9) }
	stacks := map[string]stackModel{
		"every label is early":       {healthyStack, slowInEvery(1, 1.05, 1.9), healthyConnections},
		"every third label is early": {healthyStack, slowInEvery(3, 1.05, 1.9), healthyConnections},
		"one label is far too early": {healthyStack, slowInEvery(100, 10, 20), healthyConnections},
		"connections stay too long":  {healthyStack, healthyLabel, slowInEvery(1, 3.1, 5)},
		"an election is slow":        {slowElection, healthyLabel, healthyConnections},
	}
	machines := map[string]machineModel{"idle": idle, "two cores": twoCoresWithStalls, "overloaded": overloadedOften}
	const runs = 200
	synctest.Test(t, func(t *testing.T) {
		for defect, stack := range stacks {
			for name, machine := range machines {
				for seed := range uint64(runs) {
					if ok, _ := certified(t, seed, stack, machine); ok {
						t.Fatalf("%s, but seed %d is certified on the machine %q", defect, seed, name)
					}
				}
			}
		}
		t.Logf("none of %d runs was certified", len(stacks)*len(machines)*runs)
	})
}
