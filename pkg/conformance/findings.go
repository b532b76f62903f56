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
		f.Formerly, f.Imminent = part.cause.Formerly, part.cause.Imminent
		if c := part.cause; c.Risk != 0 || c.Problem != "" || c.Fix != "" {
			f.Advice = &report.Advice{Rank: int(c.Risk), Problem: c.Problem, Fix: r.forProduct(c.Fix), Change: r.forProduct(c.Example)}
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

// Violations converts the violations of a promise that belong to this check to its result. Those that an overloaded
// machine may explain make the check inconclusive, or are warnings if another one fails it.
func (r *Case) Violations(p report.Promise) error {
	type message struct{ object, text string }
	var order []message
	var unjudged []string
	causes := map[message]Causes{}
	for _, v := range p.Violations {
		m := message{v.Object, strings.Join(v.Observed, "; ")}
		cause := Cause{ID: v.Cause, Detail: v.Detail, Formerly: v.Formerly, Legacy: v.Legacy}
		if v.Advice != nil {
			cause.Risk, cause.Problem, cause.Fix = Risk(v.Advice.Rank), v.Advice.Problem, v.Advice.Fix
		}
		switch {
		case v.Check != r.Check.ID:
		case v.Unjudged != "":
			unjudged = append(unjudged, m.text+", but "+v.Unjudged)
		default:
			if causes[m] == nil {
				order = append(order, m)
			}
			causes[m] = append(causes[m], cause)
		}
	}
	if len(order) == 0 && len(unjudged) > 0 {
		return r.Overloaded("%s", strings.Join(unjudged, "; "))
	}
	for _, text := range unjudged {
		r.NotTested("%s", text)
	}
	var failures []error
	for _, m := range order {
		failures = append(failures, causes[m].Wrap(m.object, errors.New(m.text)))
	}
	return errors.Join(failures...)
}
