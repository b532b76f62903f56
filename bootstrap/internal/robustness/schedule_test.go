//go:build e2e && linux

package robustness

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// laterSteps follow the first start. A seed then takes about three minutes.
const laterSteps = 3

// schedule is everything that a seed decides.
type schedule struct {
	seed               uint64
	cloudKMS, oldVault bool
	steps              []step
	// damageLast damages the newest snapshot before the final restore.
	damageLast bool
}

// step is an operation with its fault.
type step struct {
	operation *operation
	fault     *fault // nil for none
	// The fault begins at the failpoint, or else after the delay.
	failpoint    string
	delay, lasts time.Duration
	// variant selects among the forms of the operation and of the fault.
	variant int
}

func newSchedule(seed uint64) schedule {
	random := rand.New(rand.NewPCG(seed, 0))
	s := schedule{seed: seed, cloudKMS: seed%2 == 1, oldVault: seed/2%2 == 1, damageLast: random.IntN(2) == 0}
	first := firstStart
	if !s.cloudKMS && random.IntN(3) == 0 { // a migration requires a Shamir seal
		first = migration
	}
	s.steps = []step{newStep(random, first)}
	for range laterSteps {
		s.steps = append(s.steps, newStep(random, pick(random, operations)))
	}
	return s
}

func newStep(random *rand.Rand, o *operation) step {
	s := step{operation: o, variant: random.IntN(1000)}
	switch n := random.IntN(10); {
	case n == 0:
		return s
	case n < 5:
		s.fault = pick(random, faults)
	default:
		s.fault = pick(random, o.threats)
	}
	s.lasts = time.Duration(pick(random, s.fault.seconds)) * time.Second
	switch {
	case s.fault.precedes:
	case len(o.failpoints) > 0 && random.IntN(5) > 0:
		s.failpoint = pick(random, o.failpoints)
	case random.IntN(2) == 0:
		s.delay = time.Duration(random.IntN(40)) * 100 * time.Millisecond
	}
	return s
}

func pick[T any](random *rand.Rand, from []T) T { return from[random.IntN(len(from))] }

func (s schedule) String() string {
	text := fmt.Sprintf("seed %d: Cloud KMS %t, old Vault %t, damaged last snapshot %t", s.seed, s.cloudKMS, s.oldVault, s.damageLast)
	for _, one := range s.steps {
		text += "\n  " + one.String()
	}
	return text
}

func (s step) String() string {
	text := fmt.Sprintf("%s (variant %d)", s.operation.name, s.variant)
	switch {
	case s.fault == nil:
		return text
	case s.failpoint != "":
		return fmt.Sprintf("%s; at %s, %s for %s", text, s.failpoint, s.fault.name, s.lasts)
	}
	return fmt.Sprintf("%s; after %s, %s for %s", text, s.delay, s.fault.name, s.lasts)
}

// TestRobustnessSchedules also prints the schedules of the flags' seeds.
func TestRobustnessSchedules(t *testing.T) {
	for n := range *seeds {
		t.Log(newSchedule(*firstSeed + n))
	}
	var all strings.Builder
	for seed := range uint64(200) {
		text := newSchedule(seed).String()
		if text != newSchedule(seed).String() {
			t.Errorf("seed %d has two schedules", seed)
		}
		all.WriteString(text)
	}
	var names []string
	for _, o := range slices.Concat(operations, []*operation{firstStart, migration}) {
		names = append(names, o.name)
	}
	for _, f := range faults {
		names = append(names, f.name)
	}
	for _, name := range names {
		if !strings.Contains(all.String(), name) {
			t.Errorf("no schedule has %q", name)
		}
	}
}
