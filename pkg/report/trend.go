package report

import (
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/english"
)

// Trend is the result of a comparison with the earlier runs of the same profile on the same Vault, created by package
// baseline. It contains their outages, so the next run needs only this report, and older runs can be deleted.
type Trend struct {
	// Cluster and Namespace identify the Vault, even if this run failed before it found the Vault.
	Cluster   string `json:"cluster"`
	Namespace string `json:"namespace"`
	// Since is the start of the first run that contributed outages.
	Since time.Time `json:"since"`
	// Slowdowns only warn, unless Enforced is set: Judge then treats them as failures.
	Slowdowns []Slowdown     `json:"slowdowns,omitempty"`
	Enforced  bool           `json:"enforced,omitempty"`
	Faults    []FaultOutages `json:"faults"`
}

// FaultOutages holds the outages that one kind of fault caused in several runs.
type FaultOutages struct {
	Check string `json:"check"`
	Kind  string `json:"kind"`
	// RunsMS has the outages of each run's trials in milliseconds, oldest run first. The first AnchorRuns runs are
	// never replaced. The others are the latest runs.
	RunsMS     [][]float64 `json:"runsMs"`
	AnchorRuns int         `json:"anchorRuns"`
}

// Slowdown is a statistically significant increase of the outage.
type Slowdown struct {
	// Check and Kind identify the fault. They are empty if the slowdown is that of several faults together, and Faults
	// is then their number.
	Check  string `json:"check,omitempty"`
	Kind   string `json:"kind,omitempty"`
	Faults int    `json:"faults,omitempty"`
	// Percent is the increase of the median outage, or its geometric mean over several faults. It is 0 if there was no
	// outage before.
	Percent float64 `json:"percent"`
	// ThenMS and NowMS are the median outages of a single fault.
	ThenMS float64 `json:"thenMs,omitempty"`
	NowMS  float64 `json:"nowMs,omitempty"`
	// Runs is the number of latest runs, including this one, that were compared with ReferenceRuns earlier ones.
	Runs          int `json:"runs"`
	ReferenceRuns int `json:"referenceRuns"`
}

// String describes the slowdown in one sentence.
func (s Slowdown) String() string {
	latest := english.Plural(s.Runs, "this run", fmt.Sprintf("the last %d runs", s.Runs))
	earlier := english.Count(s.ReferenceRuns, "earlier run")
	if s.Check == "" {
		return fmt.Sprintf("The outages of %d faults together are %.0f %% longer in %s than in %s.",
			s.Faults, s.Percent, latest, earlier)
	}
	return fmt.Sprintf("The median outage of %s (%s) is %s in %s, up from %s in %s.",
		s.Check, s.Kind, span(s.NowMS), latest, span(s.ThenMS), earlier)
}

// Slowdowns returns the slowdowns since earlier runs, if any.
func (r *Report) Slowdowns() []Slowdown {
	if r.Trend == nil {
		return nil
	}
	return r.Trend.Slowdowns
}

// slowdownTexts describes the slowdowns that prevent certification, or else those that only warn.
func (r *Report) slowdownTexts(enforced bool) []string {
	if r.Trend == nil || r.Trend.Enforced != enforced {
		return nil
	}
	return textsOf(r.Trend.Slowdowns, Slowdown.String)
}
