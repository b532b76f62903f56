package conformance

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
)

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
