package report

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/english"
)

// Baseline is the result of a comparison with an earlier run, created by package baseline. Judge treats its
// regressions as failures.
type Baseline struct {
	// RunID, Started, Verdict and VaultVersion describe the earlier run.
	RunID        string    `json:"runId"`
	Started      time.Time `json:"started"`
	Verdict      Verdict   `json:"verdict"`
	VaultVersion string    `json:"vaultVersion"`
	// Failed, Unproved and Unasked list checks that passed in the baseline. In this run, those in Failed failed,
	// those in Unproved were skipped or inconclusive, and those in Unasked were not selected or not applicable.
	Failed   []string `json:"failed"`
	Unproved []string `json:"unproved"`
	Unasked  []string `json:"unasked"`
	// Times compares the timings of the faults.
	Times []Timing `json:"times"`
	// Notes describe differences between the setups of the two runs.
	Notes []string `json:"notes"`
}

// Outcome is the result of comparing one timing.
type Outcome string

// The outcomes of a comparison.
const (
	// Slower means that the increase is statistically significant.
	Slower Outcome = "slower"
	// NotSlower means that enough trials showed no significant increase.
	NotSlower Outcome = "not-slower"
	// TooFew means that there are too few trials for a comparison.
	TooFew Outcome = "too-few"
)

// Timing compares one timing of one kind of fault across the trials of both runs.
type Timing struct {
	Check string `json:"check"`
	Kind  string `json:"kind"`
	// What is the outage or a phase.
	What string `json:"what"`
	Then Sample `json:"then"`
	Now  Sample `json:"now"`
	// P is the p-value: the probability of at least this difference if there was no relevant slowdown.
	P       float64 `json:"p"`
	Outcome Outcome `json:"outcome"`
	// Enough is the number of trials that each run needs. It is set if Outcome is TooFew.
	Enough int `json:"enough,omitempty"`
}

// Sample is a measurement over trials.
type Sample struct {
	N        int     `json:"n"`
	MedianMS float64 `json:"medianMs"`
}

// regressions describes the regressions that prevent certification, and separately those of accepted checks.
func (b *Baseline) regressions(accepted []string) (blocking, notes []string) {
	if b == nil {
		return nil, nil
	}
	may := func(id string) bool { return slices.Contains(accepted, id) }
	return b.worse(func(id string) bool { return !may(id) }), b.worse(may)
}

// worse describes the regressions of the checks that match of.
func (b *Baseline) worse(of func(id string) bool) []string {
	var all []string
	failed := without(b.Failed, func(id string) bool { return !of(id) })
	if len(failed) > 0 {
		all = append(all, fmt.Sprintf("%s passed in baseline run %s and failed in this run.", english.List(failed), b.RunID))
	}
	var slower gaps
	for _, t := range b.Times {
		if t.Outcome == Slower && of(t.Check) {
			slower.group(fmt.Sprintf("%s (%s)", t.Check, t.Kind), fmt.Sprintf("%s %s over %s, baseline %s over %s",
				t.What, span(t.Now.MedianMS), english.Count(t.Now.N, "trial"), span(t.Then.MedianMS), english.Count(t.Then.N, "trial")))
		}
	}
	for _, fault := range slower.reasons {
		all = append(all, fmt.Sprintf("%s is significantly slower than in baseline run %s (medians): %s.",
			fault, b.RunID, strings.Join(slower.ids[fault], "; ")))
	}
	return all
}

// open describes the checks that passed in the baseline and have no result now.
func (b *Baseline) open() []string {
	if b == nil || len(b.Unproved) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("%s passed in baseline run %s and %s skipped or inconclusive in this run.", english.List(b.Unproved), b.RunID, english.Plural(len(b.Unproved), "was", "were"))}
}

// notes returns the notes that do not affect the verdict.
func (b *Baseline) notes() []string {
	if b == nil {
		return nil
	}
	notes := append([]string{}, b.Notes...)
	if len(b.Unasked) > 0 {
		notes = append(notes, fmt.Sprintf("%s passed in baseline run %s and %s not selected or not applicable in this run.", english.List(b.Unasked), b.RunID, english.Plural(len(b.Unasked), "was", "were")))
	}
	enough := 0
	var few []string
	for _, t := range b.Times {
		if t.Outcome != TooFew {
			continue
		}
		enough = max(enough, t.Enough)
		few = union(few, []string{fmt.Sprintf("%s (%d in the baseline, %d in this run)", t.Check, t.Then.N, t.Now.N)})
	}
	if len(few) > 0 {
		notes = append(notes, fmt.Sprintf("There are too few trials to detect a slowdown since baseline run %s: %s. Each run needs %d trials.",
			b.RunID, english.List(few), enough))
	}
	return notes
}
