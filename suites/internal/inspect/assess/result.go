// Package assess collects the result of a check that evaluates many independent items, so that one unreadable item
// does not hide a defect in another.
package assess

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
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
	Defects []Defect
	// Warnings are advice, and differences that are not proven to be harmful.
	Warnings []string
	Rows     []report.Expiry
	Coverage []report.Coverage
	Gaps     []Gap
	// Omitted are the items that were not evaluated: see [conformance.Case.Omit].
	Omitted []string

	// details classifies the Warnings that are not plain advice.
	details []warningDetail
}

type warningDetail struct {
	text      string
	cause     conformance.Cause
	notTested bool
}

// Topic is an optional category, so that a check can select what it decides on.
type Topic string

// Defect is a proven problem.
type Defect struct {
	Topic Topic
	// What describes the problem. Where names its object, unless What does.
	Where, What string
	// Cause defaults to the topic.
	Cause conformance.Cause
	// items replaces Cause with a cause for each item that What names.
	items conformance.Causes
}

func (d Defect) String() string {
	if d.Where == "" {
		return d.What
	}
	return d.Where + ": " + d.What
}

// Err returns the defect as the failure of a check.
func (d Defect) Err() error { return d.causes().Errorf("", "%s", d) }

func (d Defect) causes() conformance.Causes {
	switch {
	case len(d.items) > 0:
		return d.items
	case d.Cause.ID != "":
		return conformance.Causes{d.Cause}
	}
	return conformance.Causes{{ID: strings.ToLower(strings.ReplaceAll(string(d.Topic), " ", "-")), Legacy: true}}
}

// Gap is something that was not checked.
type Gap struct {
	Topic     Topic
	What, Why string
	// Err is set if a request failed, which makes the check inconclusive unless it has a defect. Other gaps are limits
	// of the check, such as a file on a CSI volume.
	Err error
	// Transient is true if a retry may close the gap.
	Transient bool
	// Ambiguous is true if the configuration permits both a start that works and one that does not.
	Ambiguous bool
}

// Fail records a proven defect. The cause names its item, so that accepting it does not hide a defect of another.
func (r *Result) Fail(cause conformance.Cause, format string, args ...any) {
	r.FailAll(conformance.Causes{cause}, format, args...)
}

// FailAll records one message for the defects of several items. It does nothing without causes.
func (r *Result) FailAll(causes conformance.Causes, format string, args ...any) {
	if len(causes) > 0 {
		r.Defects = append(r.Defects, Defect{What: fmt.Sprintf(format, args...), items: causes})
	}
}

// Warn records advice.
func (r *Result) Warn(format string, args ...any) {
	r.Warnings = append(r.Warnings, fmt.Sprintf(format, args...))
}

// WarnOf records a risk with its cause: see [conformance.Case.WarnOf].
func (r *Result) WarnOf(cause conformance.Cause, format string, args ...any) {
	r.addWarning(warningDetail{text: fmt.Sprintf(format, args...), cause: cause})
}

// NotTested records a limit of the run: see [conformance.Case.NotTested].
func (r *Result) NotTested(format string, args ...any) {
	r.addWarning(warningDetail{text: fmt.Sprintf(format, args...), notTested: true})
}

func (r *Result) addWarning(d warningDetail) {
	r.Warnings, r.details = append(r.Warnings, d.text), append(r.details, d)
}

// OnlyWarnings returns a copy of the result that has only its warnings.
func (r Result) OnlyWarnings() Result {
	return Result{Warnings: slices.Clone(r.Warnings), details: slices.Clone(r.details)}
}

// FailIf records a defect if it is proven, and otherwise a warning.
func (r *Result) FailIf(cause conformance.Cause, proven bool, format string, args ...any) {
	if proven {
		r.Fail(cause, format, args...)
	} else {
		cause.Problem = "" // it describes the proven defect
		r.WarnOf(cause, format, args...)
	}
}

// Unchecked records a failed request: see [conformance.Case.Unchecked]. It does nothing if err is nil.
func (r *Result) Unchecked(what string, err error) {
	if err != nil {
		r.Gaps = append(r.Gaps, Gap{What: what, Err: err})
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
		r.details = append(r.details, other.details...)
		r.Rows = append(r.Rows, other.Rows...)
		r.Coverage = append(r.Coverage, other.Coverage...)
		r.Gaps = append(r.Gaps, other.Gaps...)
		r.Omitted = append(r.Omitted, other.Omitted...)
	}
}

// Record is like RecordAll, but replaces the messages beyond maxMessages with a count.
func (r Result) Record(c *conformance.Case) error { return r.shortened().RecordAll(c) }

// RecordAll passes the warnings, failed requests, omissions, rows and coverage to the check, and returns the defects as
// its error.
func (r Result) RecordAll(c *conformance.Case) error {
	for _, warning := range r.Warnings {
		switch i := slices.IndexFunc(r.details, func(d warningDetail) bool { return d.text == warning }); {
		case i < 0:
			c.Warn("%s", warning)
		case r.details[i].notTested:
			c.NotTested("%s", warning)
		default:
			c.WarnOf(r.details[i].cause, "%s", warning)
		}
	}
	for _, gap := range r.Gaps {
		if gap.Err == nil {
			c.Omit("%s (%s)", gap.What, gap.Why)
		}
		c.Unchecked(gap.What, gap.Err)
	}
	for _, coverage := range r.Coverage {
		c.Cover(coverage)
	}
	for _, item := range r.Omitted {
		c.Omit("%s", item)
	}
	c.Expires(soonest(r.Rows)...)
	return c.Proven(join(r.Defects))
}

// Err returns the failure that Record would return, or nil if there are no defects.
func (r Result) Err() error { return join(r.shortened().Defects) }

func join(defects []Defect) error {
	var errs []error
	for _, d := range defects {
		errs = append(errs, d.Err())
	}
	return errors.Join(errs...)
}

func (r Result) shortened() Result {
	if more := len(r.Warnings) - maxMessages; more > 0 {
		r.Warnings = slices.Clone(r.Warnings[:maxMessages])
		r.details = slices.Clone(r.details)
		r.NotTested("%d more warnings are not shown", more) // the count is not a risk of its own
	}
	if more := len(r.Defects) - maxMessages; more > 0 {
		count := Defect{What: fmt.Sprintf("%d more defects are not shown", more)}
		for _, omitted := range r.Defects[maxMessages:] { // they must be accepted too
			count.items = append(count.items, omitted.causes()...)
		}
		r.Defects = append(slices.Clone(r.Defects[:maxMessages]), count)
	}
	return r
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
