package lint

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// addFindings adds a finding for each message of a failed check.
func (b *builder) addFindings(c report.Check, settings []string) {
	for _, source := range c.Findings {
		advice := cmp.Or(source.Advice, &report.Advice{})
		first := len(b.Findings)
		for _, message := range source.Observed {
			f := Finding{
				Check: c.ID, Severity: Error, Location: b.locate(message, settings),
				Problem: plain(advice.Problem), Message: plain(message), Fix: advice.Fix, Example: advice.Change,
				Risk: riskOf(c, source), Cause: plain(source.Cause), CauseObject: plain(source.Object), Detail: plain(source.Detail),
				source: source, optional: c.Level == report.Should,
			}
			f.source.BlockedBy = cmp.Or(source.BlockedBy, c.BlockedBy)
			// Checks report a defect of the template once for each pod.
			if !slices.ContainsFunc(b.Findings[first:], func(other Finding) bool { return other.Location == f.Location && other.wording() == f.wording() }) {
				b.Findings = append(b.Findings, f)
			}
		}
	}
}

// wording is the message without its line numbers and pod ordinals.
func (f Finding) wording() string { return digits.ReplaceAllString(f.Message, "") }

// named reports whether the check has named the cause. Otherwise only the message identifies the finding.
func (f Finding) named() bool { return f.Cause != "" && f.Cause != report.OtherCause }

func (f Finding) sameCause(other Finding) bool {
	if !f.named() {
		return f.Check == other.Check && f.wording() == other.wording()
	}
	return f.Cause == other.Cause && f.CauseObject == other.CauseObject && f.Detail == other.Detail
}

func (f Finding) introduced() bool { return f.Introduced != nil && *f.Introduced }

func (b *builder) markIntroduced(base []Finding) {
	for i, f := range b.Findings {
		b.Findings[i].Introduced = new(!slices.ContainsFunc(base, f.sameCause))
	}
}

// rootCauses maps a cause to one of another check that explains it, if both are found in the same object.
var rootCauses = map[string]string{
	"cluster-port": "no-reachable-listener", "join": "no-reachable-listener", "unready-peers-not-published": "unreachable-cluster-address",
}

// finish decides the severities and the verdict, and leaves one finding for each cause.
func (b *builder) finish() {
	var findings, consequences []Finding
	for _, f := range b.Findings {
		if i := slices.IndexFunc(b.Findings, func(root Finding) bool {
			return root.named() && root.Cause == rootCauses[f.Cause] && root.CauseObject == f.CauseObject && root.source.BlockedBy == ""
		}); i >= 0 {
			f.source.BlockedBy = b.Findings[i].Check
		}
		if f.source.BlockedBy != "" && slices.ContainsFunc(b.Findings, func(cause Finding) bool { return cause.explains(f) }) {
			consequences = append(consequences, f)
			continue
		}
		if f.Cause != "" {
			f.Severity, f.Acceptance = b.severityOf(f)
		}
		if i := slices.IndexFunc(findings, f.instanceOf); i >= 0 {
			findings[i].relate(f)
		} else {
			findings = append(findings, f)
		}
	}
	findings = mergeRepeated(findings)
	for i, f := range findings {
		if b.OnlyIntroduced && f.Severity == Error && !f.introduced() {
			findings[i].Severity = Warning
			for j := range f.Related {
				f.Related[j].Severity = Warning
			}
		}
	}
	slices.SortStableFunc(findings, compareFindings)
	for _, f := range consequences {
		attach(findings, f)
	}
	b.Findings, b.Verdict = append([]Finding{}, findings...), Passed
	if b.Count(Error) > 0 {
		b.Verdict = Failed
	}
	slices.SortStableFunc(b.Checks, func(x, y Check) int { return cmp.Compare(x.ID, y.ID) })
	report.Judge(b.judged, nil)
	for _, hint := range b.judged.AcceptanceHints() {
		b.Notes = append(b.Notes, plain(hint))
	}
}

// severityOf returns the effect of a failed check's finding on the verdict, and the state of its acceptance.
func (b *builder) severityOf(f Finding) (severity Severity, acceptance string) {
	severity = Warning
	if f.unseen() || f.Check == keysCheck || b.FailOn == "" && !f.optional || b.FailOn != "" && f.Risk.rank() <= b.FailOn.rank() {
		severity = Error
	}
	switch a, found := b.judged.AcceptanceOf(f.Check, f.source); {
	case found && b.judged.Expired(a):
		return severity, plain(fmt.Sprintf("the acceptance by %s expired after %s", a.Owner, a.Until))
	case found:
		return Accepted, plain(a.String())
	case slices.ContainsFunc(b.judged.Accepted, func(a report.Acceptance) bool { return a.Check == f.Check && a.Unreviewed }):
		return severity, "its entry still has the generated owner or reason"
	case slices.ContainsFunc(b.judged.Accepted, func(a report.Acceptance) bool { return a.Check == f.Check }):
		return severity, fmt.Sprintf("no acceptance of %s covers this cause on this object", f.Check)
	}
	return severity, ""
}

// instanceOf reports whether two findings differ only in the object or the instance of their cause.
func (f Finding) instanceOf(other Finding) bool {
	kind, _, _ := strings.Cut(f.Cause, "/")
	otherKind, _, _ := strings.Cut(other.Cause, "/")
	return f.named() && kind == otherKind && f.Check == other.Check && f.Risk == other.Risk &&
		f.Severity == other.Severity && f.Acceptance == other.Acceptance && f.introduced() == other.introduced()
}

// mergeRepeated lists a finding that the base has under an introduced one with the same message. One message can have
// several causes, of which a change adds only some.
func mergeRepeated(findings []Finding) []Finding {
	repeats := func(f Finding) int {
		return slices.IndexFunc(findings, func(other Finding) bool {
			return other.introduced() && !f.introduced() && other.Check == f.Check && other.Message == f.Message &&
				other.Severity == f.Severity && other.Acceptance == f.Acceptance
		})
	}
	for i, f := range slices.Backward(findings) {

		if into := repeats(f); into >= 0 {
			instances := f.Related
			f.Related = nil
			findings[into].relate(f)
			findings[into].Related = append(findings[into].Related, instances...)
			findings = slices.Delete(findings, i, i+1)
		}
	}
	return findings
}

// explains reports whether f is a finding of the check that blocks another.
func (f Finding) explains(consequence Finding) bool {
	return f.Check == consequence.source.BlockedBy && f.Cause != "" && f.source.BlockedBy == ""
}

func (f *Finding) relate(other Finding) {
	other.Severity, other.Fix, other.Example = f.Severity, "", ""
	f.Related = append(f.Related, other)
}

// attach lists a consequence under the finding with its cause, or else under the first finding of the check that blocks it.
func attach(findings []Finding, consequence Finding) {
	if i := slices.IndexFunc(findings, func(f Finding) bool {
		return f.explains(consequence) && (consequence.sameCause(f) || slices.ContainsFunc(f.Related, consequence.sameCause))
	}); i >= 0 {
		findings[i].relate(consequence)
		return
	}
	cause := &findings[slices.IndexFunc(findings, func(f Finding) bool { return f.explains(consequence) })]
	if consequence.named() {
		cause.relate(consequence)
	} else if !slices.Contains(cause.Blocks, consequence.Check) {
		cause.Blocks = append(cause.Blocks, consequence.Check)
	}
}

// compareFindings puts first what was not seen or not used, because it qualifies all other results.
func compareFindings(x, y Finding) int {
	group := func(f Finding) int {
		open := f.Severity != Accepted
		return slices.Index([]bool{f.unseen() || f.decisive, open && f.disclosure(), open && !f.general(), open, true}, true)
	}
	severities := []Severity{Error, Warning, Accepted}
	return cmp.Or(
		cmp.Compare(group(x), group(y)), cmp.Compare(x.Risk.rank(), y.Risk.rank()),
		cmp.Compare(slices.Index(severities, x.Severity), slices.Index(severities, y.Severity)),
	)
}
