package report

import (
	"math"

	"github.com/vaultproof/vaultproof/pkg/base/english"
)

// baselineView is the page's section on the comparison with an earlier run.
type baselineView struct {
	*Baseline
	Says  string // one sentence
	Tone  string
	Rows  []timingView
	Fewer int // number of timings with too few trials to compare
}

type timingView struct {
	Timing
	Was, Is string
	Change  string // relative change, in percent
}

// baselineViewOf prepares the comparison; nil if there was none.
func baselineViewOf(b *Baseline) *baselineView {
	if b == nil {
		return nil
	}
	v := &baselineView{Baseline: b}
	slower := 0
	for _, t := range b.Times {
		switch t.Outcome {
		case Slower:
			slower++
		case TooFew:
			v.Fewer++
		}
		v.Rows = append(v.Rows, timingView{Timing: t, Was: span(t.Then.MedianMS), Is: span(t.Now.MedianMS), Change: change(t)})
	}
	switch bad := slower + len(b.Failed); {
	case bad > 0:
		v.Tone, v.Says = "bad", english.Count(len(b.Failed), "check")+" failed after passing in the baseline, and "+english.Count(slower, "timing")+" became significantly slower."
	case len(b.Unproved) > 0:
		v.Says = english.Count(len(b.Unproved), "check") + " passed in the baseline and could not be evaluated in this run."
	default:
		v.Tone, v.Says = "good", "No regression was detected."
	}
	return v
}

func change(t Timing) string {
	if t.Then.MedianMS <= 0 || t.Now.MedianMS == t.Then.MedianMS {
		return "–"
	}
	percent := math.Round((t.Now.MedianMS/t.Then.MedianMS - 1) * 100)
	if percent < 0 {
		return number(percent) + " %"
	}
	return "+" + number(percent) + " %"
}
