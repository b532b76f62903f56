package lint

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/chartfix"
)

// addChartFix fixes the open findings. It starts from the rendered objects, so it also works for the output of helm
// template.
func (b *builder) addChartFix(ctx context.Context, set *manifest.Set, file target.File) (err error) {
	if !chartfix.Applies(b.subject.start) ||
		len(validation.IsDNS1123Subdomain(b.vault.GetName()+"."+asLabel(b.target.Namespace))) > 0 { // the template does not quote the name
		return nil
	}
	var open []chartfix.Finding
	for _, f := range b.openFindings() {
		open = append(open, chartfix.Finding{Check: f.Check, Cause: f.Cause})
	}
	checks := chartfix.Checks(open)
	if len(checks) == 0 {
		return nil
	}
	// A fix repeats the configuration and the security context, and must not deploy a stand-in for a part of them.
	if unknown := b.subject.store.placeholders.fields; unknown[stanzaField] || unknown["securityContext"] && slices.Contains(checks, "ISO-04") {
		b.Notes = append(b.Notes, "No values are suggested, because they would overwrite a placeholder: substitute it first")
		return nil
	}
	objects := map[string]any{b.target.Workload(): b.vault.Unstructured.Object}
	for name, o := range b.objects {
		objects[name] = o.Object
	}
	b.chart = chartfix.New(ctx, b.target, b.subject.start, objects, open)
	if set.Render != nil && b.verifyFix(ctx, set, file, checks) != nil {
		var verified []string
		for _, id := range checks {
			if err := b.verifyFix(ctx, set, file, append(verified, id)); err != nil {
				b.Notes = append(b.Notes, plain(fmt.Sprintf("No values are suggested for %s, because %v", id, err)))
			} else {
				verified = append(verified, id)
			}
		}
		checks = verified
	}
	b.FixValues, b.FixObjects, err = b.chart.Fix(checks, true)
	for _, change := range slices.Backward(b.clientChanges) {
		b.FixValues = "# Change this client at the same time. " + change + "\n" + b.FixValues
		b.Notes = append(b.Notes, "The suggested values require a change of a client. "+change)
	}
	if len(b.unfixed) > 0 && b.chartFix() != "" {
		b.Notes = append(b.Notes, "The suggested values leave errors of "+strings.Join(b.unfixed, ", ")+": follow the advice above")
	}
	return err
}

// openFindings returns the findings that are not accepted, including related ones.
func (b *builder) openFindings() (all []Finding) {
	for _, f := range b.Findings {
		if f.Severity != Accepted {
			all = append(append(all, f), f.Related...)
		}
	}
	return all
}

// verifyFix renders the chart with the fix for some checks. The fix must add no finding, and remove one of each check
// for which it has values. A client that must follow the fix is only named, because it is another application.
func (b *builder) verifyFix(ctx context.Context, set *manifest.Set, file target.File, checks []string) error {
	invalid := errors.New("this chart does not accept them") // the errors may quote credentials
	values, objects, err := b.chart.Fix(checks, false)
	parsed, parseErr := manifest.ParseValues(report.FixValuesFile, []byte(values))
	if err != nil || parseErr != nil {
		return invalid
	}
	rendered, renderErr := set.Render(parsed)
	if added, err := manifest.Parse(report.FixObjectsFile, []byte(objects)); err == nil { // it fails if there is no object
		rendered = append(rendered, added.Objects...)
	}
	changed := *set
	changed.Objects = rendered
	after, err := evaluate(ctx, &changed, file)
	if renderErr != nil || err != nil {
		return invalid
	}
	var clientChanges []string
	for _, f := range after.Findings {
		// A blocked check had the defect before, and could not report it.
		existed := slices.ContainsFunc(b.observed, func(old Finding) bool {
			return old.sameCause(f) || old.Check == f.Check && (f.named() && old.Cause == f.Cause || old.source.BlockedBy != "")
		})
		switch {
		case existed:
		case after.isAboutClient(f):
			clientChanges = append(clientChanges, f.Message)
		default:
			return fmt.Errorf("they would add a finding of %s: %s", f.Check, f.Message)
		}
	}
	for i, id := range checks {
		without, _, _ := b.chart.Fix(slices.Concat(checks[:i], checks[i+1:]), false)
		removed := func(old Finding) bool { return old.Check == id && !slices.ContainsFunc(after.Findings, old.sameCause) }
		if without != values && !slices.ContainsFunc(b.observed, removed) {
			return errors.New("they would not remove the finding with this chart")
		}
	}
	b.clientChanges = clientChanges
	b.unfixed = slices.DeleteFunc(slices.Clone(checks), func(id string) bool {
		return !slices.ContainsFunc(b.openFindings(), func(f Finding) bool {
			return f.Check == id && f.Severity == Error && slices.ContainsFunc(after.Findings, f.sameCause)
		})
	})
	return nil
}

// isAboutClient reports whether a finding is that a workload or a controller outside the chart cannot connect.
func (b *builder) isAboutClient(f Finding) bool {
	o, found := b.objects[f.Object]
	return found && (f.Check == "ACT-03" || f.Check == "ISO-05") && o.File != b.vault.File && !slices.Contains(attachedKinds, o.GetKind())
}

// chartFix returns the fix as two files.
func (r *Result) chartFix() (text string) {
	for _, file := range report.FixFiles(r.FixValues, r.FixObjects) {
		text += "\n" + file.Text
	}
	return text
}
