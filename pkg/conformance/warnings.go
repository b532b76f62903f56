package conformance

import (
	"fmt"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// Warn records advice, or something that cannot be known. Warnings are shown and exported with the check's result, and
// change neither that result nor the verdict. A repeated warning is recorded once. For a failed request, use
// [Case.Unchecked].
func (r *Case) Warn(format string, args ...any) { r.WarnAbout("", format, args...) }

// WarnAbout is like Warn for one object, such as "Secret vault/keys". See [StaticResult.WarningObjects].
func (r *Case) WarnAbout(object, format string, args ...any) {
	warning := r.session.redact(fmt.Sprintf(format, args...))
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.Contains(r.warnings, warning) {
		r.warnings = append(r.warnings, warning)
	}
	if r.warnedAbout == nil {
		r.warnedAbout = map[string]string{}
	}
	r.warnedAbout[warning] = object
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

// PassesAs replaces the check's Title if it passes. Use it if only a part of the Title could be observed on this Vault.
// If no part could, return [Case.NotApplicable] or fail.
func (r *Case) PassesAs(format string, args ...any) {
	title := r.session.redact(fmt.Sprintf(format, args...))
	r.mu.Lock()
	defer r.mu.Unlock()
	r.verified = title
}

// Omit names an object that the check does not evaluate, such as "auth/prod/, which uses another cluster". The check's
// result lists it. Unlike a warning, it calls for no action. For a failed request, use [Case.Unchecked].
func (r *Case) Omit(format string, args ...any) {
	object := r.session.redact(fmt.Sprintf(format, args...))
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
