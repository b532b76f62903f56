package conformance

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// Warn records a risk that does not fail the check. Its text includes the fix. Warnings are shown and exported with the
// check's result, and change neither that result nor the verdict. A repeated warning is recorded once.
func (r *Case) Warn(format string, args ...any) { r.WarnAbout("", format, args...) }

// WarnAbout is like Warn for one object, such as "Secret vault/keys". lint reports the warning at that object.
func (r *Case) WarnAbout(object, format string, args ...any) {
	advice := &report.Advice{Rank: int(r.Check.Remediation.Risk)}
	r.warn(warning{Text: fmt.Sprintf(format, args...), Advice: advice, object: object})
}

// WarnOf is like Warn for a risk with its own rank, headline or fix. Risk and Fix default to those of the check's
// [Remediation], and Problem to the text.
func (r *Case) WarnOf(cause Cause, format string, args ...any) {
	advice := &report.Advice{
		Rank:    int(cmp.Or(cause.Risk, r.Check.Remediation.Risk)),
		Problem: cause.Problem, Fix: r.forProduct(cmp.Or(cause.Fix, r.Check.Remediation.Fix)),
	}
	w := report.Warning{Text: fmt.Sprintf(format, args...), Cause: cause.ID, Advice: advice}
	r.warn(warning{Warning: w, cause: cause})
}

// NotTested records a warning that is no risk, but states what the run could not evaluate although no request failed.
// For a failed request, use [Case.Unchecked].
func (r *Case) NotTested(format string, args ...any) {
	r.warn(warning{Text: fmt.Sprintf(format, args...), NotTested: true})
}

// warning is a warning with the details that the report does not store.
type warning struct {
	report.Warning
	object string
	cause  Cause
}

func (r *Case) warn(w warning) {
	w.Check, w.Text = r.Check.ID, r.redact(r.forProduct(w.Text))
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.ContainsFunc(r.warnings, func(other warning) bool { return other.Text == w.Text }) {
		r.warnings = append(r.warnings, w)
	}
}

// Cover records that the check examined only a sample of a collection, which qualifies its result. It does nothing
// if the check examined all of it.
func (r *Case) Cover(c report.Coverage) {
	if c.Checked >= c.Total {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.coverage = append(r.coverage, c)
}

// Omit names an object that the check does not evaluate, such as "auth/prod/, which uses another cluster". The check's
// result lists it. Unlike a warning, it calls for no action. For a failed request, use [Case.Unchecked].
func (r *Case) Omit(format string, args ...any) {
	object := r.redact(fmt.Sprintf(format, args...))
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.Contains(r.omitted, object) {
		r.omitted = append(r.omitted, object)
	}
}

// Expires adds rows to the report's table of upcoming expirations. It raises no finding.
func (r *Case) Expires(rows ...report.Expiry) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.expiries = append(r.expiries, rows...)
}

// These qualify the title of a passed check.
const (
	withUnseal   = ", with --unseal"
	withWarnings = ", apart from the warnings"
)

// PassesAs replaces the check's Title if it passes. Use it if the check made an exception, relied on a declaration, or
// could observe only a part of the Title. If it observed no part, return [Case.NotApplicable] or fail.
func (r *Case) PassesAs(format string, args ...any) {
	title := r.redact(fmt.Sprintf(format, args...))
	r.mu.Lock()
	defer r.mu.Unlock()
	r.verified = title
}

// verifiedTitle returns what a pass has verified, or "" if that is the check's entire title. Any warning qualifies the
// title by default, so that a check cannot tolerate a defect and also report its absence. The caller holds r.mu.
func (r *Case) verifiedTitle() string {
	var qualifiers string
	if r.host.UnsealsItself && r.host.NeedsUnsealer {
		qualifiers += withUnseal
	}
	// A narrower title already leaves out what was not tested.
	if r.verified == "" && slices.ContainsFunc(r.warnings, func(w warning) bool { return w.NotTested }) {
		qualifiers += outcome.AsFarAsKnown
	}
	if slices.ContainsFunc(r.warnings, func(w warning) bool { return !w.NotTested && !w.cause.KeepsTitle }) {
		qualifiers += withWarnings
	}
	if qualifiers == "" {
		return r.verified
	}
	return cmp.Or(r.verified, r.Check.Title, r.Check.Assertion) + qualifiers
}
