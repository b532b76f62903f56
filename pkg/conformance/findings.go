package conformance

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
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
		i := slices.IndexFunc(findings, func(other report.Finding) bool { return sameCause(f, other) && f.BlockedBy == other.BlockedBy })
		if i < 0 {
			i = len(findings)
			findings = append(findings, f)
		}
		if message := r.session.redact(r.forProduct(part.message)); !slices.Contains(findings[i].Observed, message) {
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

func sameCause(a, b report.Finding) bool {
	return a.Cause == b.Cause && a.Object == b.Object && a.Detail == b.Detail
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
		if _, isList := err.(errorList); isList || hasCause || len(joined(err)) > 1 {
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

// linkCauses makes a cause that several checks report the finding of one, and a consequence in the others. Only the
// chosen checks count, if there are any.
func linkCauses(results []report.Check, chosen []string) {
	type located struct {
		check   *report.Check
		finding *report.Finding
	}
	var all []located
	for i, c := range results {
		for j, f := range c.Findings {
			if c.BlockedBy == "" && f.BlockedBy == "" && f.Cause != report.OtherCause &&
				(len(chosen) == 0 || slices.Contains(chosen, c.ID)) {
				all = append(all, located{&results[i], &c.Findings[j]})
			}
		}
	}
	// The first one keeps the finding. That must not be an optional check, nor escape an acceptance without a cause.
	order := func(l located) (n int) {
		if l.check.Level == report.Should {
			n += 2
		}
		if !l.finding.Legacy {
			n++
		}
		return n
	}
	slices.SortStableFunc(all, func(a, b located) int {
		return cmp.Or(cmp.Compare(order(a), order(b)), cmp.Compare(a.finding.Rank(), b.finding.Rank()), cmp.Compare(a.check.ID, b.check.ID))
	})
	for _, l := range all {
		first := all[slices.IndexFunc(all, func(other located) bool { return sameCause(*l.finding, *other.finding) })]
		if first == l {
			continue
		}
		l.finding.BlockedBy = first.check.ID
		if !slices.ContainsFunc(l.check.Findings, func(f report.Finding) bool { return f.BlockedBy == "" }) {
			l.check.BlockedBy = first.check.ID
			redirect(results, l.check.ID, first.check.ID)
		}
	}
}

// redirect moves the consequences of a check that has become a consequence itself to the check that blocks it.
func redirect(results []report.Check, from, to string) {
	for i, c := range results {
		if c.Status != report.Failed || c.ID == to {
			continue
		}
		if c.BlockedBy == from {
			results[i].BlockedBy = to
		}
		for j, f := range c.Findings {
			if f.BlockedBy == from {
				c.Findings[j].BlockedBy = to
			}
		}
	}
}
