package schedule

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// MinPace is the minimum time per fault in a walk. Vault must be healthy again before the next fault, or their effects
// could not be distinguished.
const MinPace = 30 * time.Second

// Kind is a kind of fault that a walk may take.
type Kind struct {
	Name string
	// MinHold and MaxHold bound the fault's duration, in whole seconds. Both are 0 for an instantaneous fault.
	MinHold, MaxHold time.Duration
}

// Walk is a random sequence of Faults faults within Length, drawn from Kinds and Targets.
type Walk struct {
	Kinds   []Kind
	Targets []string
	Faults  int
	Length  time.Duration
	// Spare is the number of further steps: see [Step.Spare]. They are due at once.
	Spare int
}

// Plan draws the walk. It divides the time into equal slots, and each fault is due in the first quarter of its slot. No
// kind repeats until all have been used, so that a short walk covers as many as possible. The result depends only on
// random.
func (w Walk) Plan(random *rand.Rand) ([]Step, error) {
	if err := w.check(); err != nil {
		return nil, err
	}
	pace := w.Length / time.Duration(w.Faults)
	var steps []Step
	var deck []Kind
	for n := range w.Faults + w.Spare {
		if len(deck) == 0 {
			deck = slices.Clone(w.Kinds)
			random.Shuffle(len(deck), func(i, j int) { deck[i], deck[j] = deck[j], deck[i] })
		}
		kind := deck[0]
		deck = deck[1:]
		steps = append(steps, Step{
			N:      n + 1,
			At:     (time.Duration(n)*pace + between(random, 0, pace/4)).Truncate(time.Millisecond),
			Kind:   kind.Name,
			Target: w.Targets[random.IntN(len(w.Targets))],
			Hold:   between(random, kind.MinHold, kind.MaxHold).Truncate(time.Second),
		})
		if n >= w.Faults {
			steps[n].At = steps[n-1].At
			steps[n].Spare = true
		}
	}
	return steps, nil
}

func (w Walk) check() error {
	switch {
	case len(w.Kinds) == 0 || len(w.Targets) == 0:
		return fmt.Errorf("a walk requires fault kinds and targets, got %d and %d", len(w.Kinds), len(w.Targets))
	case w.Faults < 1:
		return fmt.Errorf("a walk requires at least one fault, got %d", w.Faults)
	case w.Length/time.Duration(w.Faults) < MinPace:
		return fmt.Errorf("%d faults in %s are too many: each needs %s for Vault to become healthy again", w.Faults, w.Length, MinPace)
	}
	for _, k := range w.Kinds {
		if k.MinHold < 0 || k.MaxHold < k.MinHold {
			return fmt.Errorf("invalid duration range for %s: %s to %s", k.Name, k.MinHold, k.MaxHold)
		}
	}
	return nil
}

// between draws a duration from the inclusive range.
func between(random *rand.Rand, least, most time.Duration) time.Duration {
	return least + time.Duration(random.Int64N(int64(most-least)+1))
}
