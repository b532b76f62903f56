package conformance

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// findingsOf converts the failure of a check to one finding for each cause and object.
func (r *Case) findingsOf(err error) (findings []report.Finding) {
	for _, part := range split(err, causedError{cause: Cause{ID: report.OtherCause, Legacy: true}}) {
		f := report.Finding{Cause: part.cause.ID, Object: r.objectName(part.object), Legacy: part.cause.Legacy}
		f.Detail = bounded.Redact(part.cause.Detail)
		f.Formerly = part.cause.Formerly
		if c := part.cause; c.Risk != 0 || c.Problem != "" || c.Fix != "" {
			f.Advice = &report.Advice{Rank: int(c.Risk), Problem: c.Problem, Mend: r.forProduct(c.Fix)}
		}
		if blocked, ok := errors.AsType[report.BlockedError](part.error); ok && blocked.By != r.Check.ID {
			f.BlockedBy = blocked.By
		}
		i := slices.IndexFunc(findings, func(other report.Finding) bool { return outcome.SameCause(f, other) && f.BlockedBy == other.BlockedBy })
		if i < 0 {
			i = len(findings)
			findings = append(findings, f)
		}
		if message := r.redact(r.forProduct(part.message)); !slices.Contains(findings[i].Observed, message) {
			findings[i].Observed = append(findings[i].Observed, message)
		}
	}
	return findings
}

// objectName omits Vault's namespace, because manifests may have none, or another one than their sandbox.
func (r *Case) objectName(object string) string {
	if r.Target == nil {
		return object
	}
	return strings.Replace(cmp.Or(object, r.Target.Workload()), " "+r.Target.Namespace+"/", " ", 1)
}

// failurePart is an error that is not a list, with its innermost cause.
type failurePart struct {
	causedError
	// message includes the text that wrapping errors add.
	message string
}

// split returns the parts of a failure. outer has the cause of those without their own.
func split(err error, outer causedError) (parts []failurePart) {
	if !IsFailure(err) {
		return nil
	}
	hasCause := errors.As(err, new(causedError))
	switch e := err.(type) {
	case causedError:
		return split(e.error, e)
	case interface{ Unwrap() []error }:
		// fmt.Errorf with several %w has the same method, but describes one error.
		if _, isList := err.(outcome.List); isList || hasCause || len(outcome.Joined(err)) > 1 {
			for _, inner := range e.Unwrap() {
				parts = append(parts, split(inner, outer)...)
			}
			return parts
		}
	case interface{ Unwrap() error }:
		inner := e.Unwrap()
		if inner == nil {
			break
		}
		if before, after, quotes := strings.Cut(err.Error(), inner.Error()); quotes || hasCause {
			parts = split(inner, outer)
			for i := range parts {
				parts[i].message = before + parts[i].message + after
				if !quotes {
					parts[i].message = err.Error()
				}
			}
			return parts
		}
	}
	outer.error = err
	return []failurePart{{outer, err.Error()}}
}
