// Package assess collects the result of a check that evaluates many independent items, so that one unreadable item
// does not hide a defect in another.
package assess

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
)

const (
	// maxMessages and maxRows keep the report of a large Vault readable. They apply to each call of Record.
	maxMessages = 15
	maxRows     = 50
)

// Day is the unit of most thresholds.
const Day = 24 * time.Hour

// Result holds the defects, warnings and rows of the expiry table for some items.
type Result struct {
	Defects, Warnings []string
	Rows              []report.Expiry
	Coverage          []report.Coverage
	// Gaps make the check inconclusive unless it has a defect.
	Gaps []Gap

	// causes has the causes of a defect, by its message.
	causes map[string]conformance.Causes
}

// Gap is an item that was not evaluated, because a request failed.
type Gap struct {
	What string
	Err  error
}

// Fail records a proven defect. The cause names its item, so that accepting it does not hide a defect of another.
func (r *Result) Fail(cause conformance.Cause, format string, args ...any) {
	r.FailAll(conformance.Causes{cause}, format, args...)
}

// FailAll records one message for the defects of several items. It does nothing without causes.
func (r *Result) FailAll(causes conformance.Causes, format string, args ...any) {
	if len(causes) > 0 {
		message := fmt.Sprintf(format, args...)
		r.Add(Result{Defects: []string{message}, causes: map[string]conformance.Causes{message: causes}})
	}
}

// Warn records advice.
func (r *Result) Warn(format string, args ...any) {
	r.Warnings = append(r.Warnings, fmt.Sprintf(format, args...))
}

// FailIf records a defect if it is proven, and otherwise a warning.
func (r *Result) FailIf(cause conformance.Cause, proven bool, format string, args ...any) {
	if proven {
		r.Fail(cause, format, args...)
	} else {
		r.Warn(format, args...)
	}
}

// Unchecked records a failed request: see [conformance.Case.Unchecked]. It does nothing if err is nil.
func (r *Result) Unchecked(what string, err error) {
	if err != nil {
		r.Gaps = append(r.Gaps, Gap{what, err})
	}
}

// Row adds a row to the expiry table.
func (r *Result) Row(row report.Expiry) { r.Rows = append(r.Rows, row) }

// Cover records how much of a collection was examined.
func (r *Result) Cover(c report.Coverage) { r.Coverage = append(r.Coverage, c) }

// Add appends other results.
func (r *Result) Add(others ...Result) {
	for _, other := range others {
		r.Defects = append(r.Defects, other.Defects...)
		r.Warnings = append(r.Warnings, other.Warnings...)
		r.Rows = append(r.Rows, other.Rows...)
		r.Coverage = append(r.Coverage, other.Coverage...)
		r.Gaps = append(r.Gaps, other.Gaps...)
		for message, causes := range other.causes {
			if r.causes == nil {
				r.causes = map[string]conformance.Causes{}
			}
			r.causes[message] = slices.Concat(r.causes[message], causes)
		}
	}
}

// Record passes the warnings, gaps, rows and coverage to the check, and returns the defects as its error.
func (r Result) Record(c *conformance.Case) error {
	for _, warning := range shorten(r.Warnings, "warnings") {
		c.Warn("%s", warning)
	}
	for _, gap := range r.Gaps {
		c.Unchecked(gap.What, gap.Err)
	}
	for _, coverage := range r.Coverage {
		c.Cover(coverage)
	}
	c.Expires(soonest(r.Rows)...)
	return c.Proven(r.Err())
}

// Err returns the defects as one failure, or nil if there are none.
func (r Result) Err() error {
	var defects []error
	for i, message := range shorten(r.Defects, "defects") {
		causes := r.causes[message]
		if i == maxMessages { // the defects that are not shown must be accepted too
			for _, omitted := range r.Defects[i:] {
				causes = append(causes, r.causes[omitted]...)
			}
		}
		defects = append(defects, causes.Wrap("", errors.New(message)))
	}
	return errors.Join(defects...)
}

func shorten(messages []string, what string) []string {
	if len(messages) <= maxMessages {
		return messages
	}
	return append(slices.Clone(messages[:maxMessages]), fmt.Sprintf("%d more %s are not shown", len(messages)-maxMessages, what))
}

// soonest keeps all capacities, and the end dates that come first.
func soonest(rows []report.Expiry) []report.Expiry {
	var dates, capacities []report.Expiry
	for _, row := range rows {
		if row.Used != nil {
			capacities = append(capacities, row)
		} else {
			dates = append(dates, row)
		}
	}
	slices.SortStableFunc(dates, func(a, b report.Expiry) int { return cmp.Compare(a.At.Unix(), b.At.Unix()) })
	return append(dates[:min(len(dates), maxRows)], capacities...)
}

// When formats a date and its distance from now, such as "2026-06-20 12:00 UTC (in 19 days)".
func When(at, now time.Time) string {
	date := at.UTC().Format("2006-01-02 15:04 MST")
	if at.Before(now) {
		return fmt.Sprintf("%s (%s ago)", date, Span(now.Sub(at)))
	}
	return fmt.Sprintf("%s (in %s)", date, Span(at.Sub(now)))
}

// Span formats a duration in one unit, such as "19 days".
func Span(d time.Duration) string {
	switch {
	case d >= 2*Day:
		return fmt.Sprintf("%.0f days", d.Hours()/24)
	case d >= 90*time.Minute:
		return fmt.Sprintf("%.0f hours", d.Hours())
	case d >= 90*time.Second:
		return fmt.Sprintf("%.0f minutes", d.Minutes())
	}
	return fmt.Sprintf("%.0f seconds", d.Seconds())
}
