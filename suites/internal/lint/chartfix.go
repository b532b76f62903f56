package lint

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"text/template"

	"github.com/Masterminds/sprig/v3"
	"go.yaml.in/yaml/v4"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
	"github.com/vaultproof/vaultproof/pkg/target"
)

//go:embed chartfix.tmpl
var chartFixText string

var chartFixTemplate = sync.OnceValue(func() *template.Template {
	return template.Must(template.New("").Funcs(sprig.HermeticTxtFuncMap()).Parse(chartFixText))
})

// addChartFix fixes the open findings in one document, because Helm replaces an entire list or string. It starts from
// the rendered objects, so it also works for the output of helm template.
func (b *builder) addChartFix(ctx context.Context, set *manifest.Set, file target.File) (err error) {
	if b.vault.Container != "vault" || len(b.config) != 1 || b.config[0].name != "extraconfig-from-values.hcl" ||
		len(validation.IsDNS1123Subdomain(b.vault.GetName()+"."+asLabel(b.target.Namespace))) > 0 { // the template does not quote the name
		return nil
	}
	var checks []string
	for _, f := range b.openFindings() {
		// A slow election, a missing retry_join and a single injector cannot be accepted, so only a finding adds their fixes.
		advice := f.Check == "OPS-21" || f.Check == "OPS-26" || f.Check == "OPS-29"
		if !slices.Contains(checks, f.Check) && (f.Cause != "" || advice && len(checks) > 0) {
			checks = append(checks, f.Check)
		}
	}
	if len(checks) == 0 {
		return nil
	}
	// A fix repeats the configuration and the security context, and must not deploy a stand-in for a part of them.
	if unknown := b.subject.store.placeholders.fields; unknown[stanzaField] || unknown["securityContext"] && slices.Contains(checks, "ISO-04") {
		b.Notes = append(b.Notes, "No values are suggested, because they would overwrite a placeholder: substitute it first")
		return nil
	}
	b.neighbors = b.subject.start.Neighbors(ctx, b.target)
	traits, _ := b.target.Traits(ctx) // evaluate has read them
	b.unsealerNeedsClientService = b.subject.start.ReadUnsealers(ctx, b.target, traits).Through(ctx, b.target.ClientServices...) != ""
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
	b.FixValues, b.FixObjects, err = b.fixFor(checks, true)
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
	values, objects, err := b.fixFor(checks, false)
	parsed, parseErr := manifest.ParseValues("fix-values.yaml", []byte(values))
	if err != nil || parseErr != nil {
		return invalid
	}
	rendered, renderErr := set.Render(parsed)
	if added, err := manifest.Parse("fix-objects.yaml", []byte(objects)); err == nil { // it fails if there is no object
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
		without, _, _ := b.fixFor(slices.Concat(checks[:i], checks[i+1:]), false)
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

// fixFor returns the values and the objects that fix the open findings of some checks. redact omits what may be a credential.
func (b *builder) fixFor(checks []string, redact bool) (values, added string, _ error) {
	open := map[string]bool{} // by check and by cause
	for _, f := range b.openFindings() {
		if kind, _, _ := strings.Cut(f.Cause, "/"); slices.Contains(checks, f.Check) {
			open[f.Check], open[kind] = true, true
		}
	}
	open["ISO-04"] = open["ISO-04"] && target.Startable(b.target.ImageIn(b.subject.start.Spec)) == nil
	if b.unsealerNeedsClientService { // the advice of ACT-03 names the step that must come first
		open["TLS-08"] = open["TLS-08"] && !open["sealed-pod-is-ready"] // its fix has the same readiness probe
		open["service-publishes-unready-pods"], open["sealed-pod-is-ready"] = false, false
	}
	config := fixConfig(b.config[0].data, b.vault.GetName(), b.Vault.Replicas, open, redact)
	objects := map[string]any{}
	for name, o := range b.objects {
		objects[name] = o.Object
	}
	var text strings.Builder
	if err := chartFixTemplate().Execute(&text, map[string]any{
		"Open": open, "Config": config, "Vault": b.Vault, "Name": b.vault.GetName(), "Namespace": b.target.Namespace, "Pod": b.subject.start.Spec,
		"Workload": b.vault.Unstructured.Object, "Objects": objects, "Clients": b.neighbors, "AutoJoin": strings.Contains(b.config[0].data, "provider=k8s"),
		"Redact": redact,
	}); err != nil {
		return "", "", err
	}
	var documents []string
	for document := range strings.SplitSeq(text.String(), "\n---\n") {
		var root yaml.Node
		if err := yaml.Unmarshal([]byte(document), &root); err != nil {
			return "", "", err
		}
		tidy(root.Content[0], textWidth-len("labelSelector"))
		documents = append(documents, strings.TrimPrefix(encoded(&root), "{}\n"))
	}
	return documents[0], strings.Join(documents[1:], "---\n"), nil
}

// tidy removes empty sections, needless quotes and anything like a token, and breaks collections that exceed a width.
func tidy(n *yaml.Node, width int) {
	if !strings.Contains(n.Value, "@sha256:") { // a digest looks like a key
		n.Value = bounded.Redact(n.Value)
	}
	if !slices.Contains([]string{"", "y", "n", "yes", "no", "on", "off"}, strings.ToLower(n.Value)) { // Helm reads YAML 1.1
		n.Style = 0
	}
	for i, child := range slices.Backward(n.Content) {
		section := n.Kind == yaml.MappingNode && i%2 == 1 && child.Style == 0 && child.Value == ""
		if tidy(child, width-2); section && len(child.Content) == 0 {
			n.Content = slices.Concat(n.Content[:i-1], n.Content[i+1:])
		}
	}
	if n.Style == yaml.FlowStyle && n.LineComment == "" && len(encoded(n)) > width { // the encoder would move the comment
		n.Style = 0
	}
}

func encoded(n *yaml.Node) string {
	var text strings.Builder
	encoder := yaml.NewEncoder(&text)
	encoder.SetIndent(2)
	_ = encoder.Encode(n) // the node was decoded
	return text.String()
}

// chartFix returns the fix as two files, each after a comment with its name.
func (r *Result) chartFix() (text string) {
	if r.FixValues != "" {
		text = "\n# fix-values.yaml: add to the values of HashiCorp's chart. For a running Vault, first do what the comments say.\n" + r.FixValues
	}
	if r.FixObjects != "" {
		text += "\n# fix-objects.yaml: the chart cannot create these. Apply them before the values, and pass them to lint.\n" + r.FixObjects
	}
	return text
}
