// Package schedule combines faults, either in sequence at seeded times or overlapping. A schedule is planned before
// anything is changed, so the same seed reproduces it.
// Not intended for use outside vaultproof.
package schedule

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// Step is one fault of a schedule.
type Step struct {
	// N counts from 1.
	N int
	// At is when the step is due, relative to the start of the schedule. It is delayed until the previous step has ended.
	At time.Duration
	// Kind and Target identify the fault.
	Kind, Target string
	// Hold is how long the fault lasts, or 0 for an instantaneous fault.
	Hold time.Duration
	// Spare marks the steps at the end that run only while more than half of the earlier ones were skipped.
	Spare bool
}

// String describes the step, for messages.
func (s Step) String() string {
	text := fmt.Sprintf("step %d, %s of %s at %s", s.N, s.Kind, s.Target, s.At)
	if s.Hold > 0 {
		text += fmt.Sprintf(" for %s", s.Hold)
	}
	return text
}

// Rounds plans rounds of one kind of fault. Each round hits every target once, in random order, and each step is due as
// soon as the previous one has ended.
func Rounds(kind string, targets []string, rounds int, random *rand.Rand) []Step {
	var steps []Step
	order := slices.Clone(targets)
	for range rounds {
		random.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
		for _, target := range order {
			steps = append(steps, Step{N: len(steps) + 1, Kind: kind, Target: target})
		}
	}
	return steps
}

// Run calls inject for each step in sequence, when the step is due. It stops at the first error and adds the step to it.
func Run(ctx context.Context, steps []Step, inject func(context.Context, Step) error) error {
	start := time.Now()
	for _, s := range steps {
		if err := timeline.Sleep(ctx, time.Until(start.Add(s.At))); err != nil {
			return fmt.Errorf("waiting for %s: %w", s, err)
		}
		if err := inject(ctx, s); err != nil {
			return fmt.Errorf("%s: %w", s, err)
		}
	}
	return nil
}
