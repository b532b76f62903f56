package lint

import (
	_ "embed"
	"slices"
	"strings"
	"text/template"

	"github.com/Masterminds/sprig/v3"
	"go.yaml.in/yaml/v3"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/vaultproof/vaultproof/pkg/bounded"
	"github.com/vaultproof/vaultproof/pkg/target"
)

//go:embed chartfix.tmpl
var chartFixTemplate string

// addChartFix fixes the open findings in one document, because Helm replaces an entire list or string. It starts from
// the rendered objects, so it also works for the output of helm template.
func (b *builder) addChartFix() error {
	if b.vault.Container != "vault" || len(b.config) != 1 || b.config[0].name != "extraconfig-from-values.hcl" ||
		len(validation.IsDNS1123Subdomain(b.vault.GetName()+"."+b.target.Namespace)) > 0 { // the template does not quote them
		return nil
	}
	open := map[string]bool{} // by check and by cause
	for _, first := range b.Findings {
		for _, f := range append([]Finding{first}, first.Related...) {
			// A missing retry_join and a single injector are advice, which cannot be accepted, so only a finding adds their fixes.
			if kind, _, _ := strings.Cut(f.Cause, "/"); f.Severity != Accepted && (kind != "" || (f.Check == "OPS-26" || f.Check == "OPS-29") && len(open) > 0) {
				open[f.Check], open[kind] = true, true
			}
		}
	}
	open["ISO-04"] = open["ISO-04"] && target.Startable(b.target.ImageIn(b.subject.start.Spec)) == nil
	config := fixConfig(b.config[0].data, b.vault.GetName(), b.Vault.Replicas, open)
	objects := map[string]any{}
	for name, o := range b.objects {
		objects[name] = o.Object
	}
	var text strings.Builder
	if err := template.Must(template.New("").Funcs(sprig.HermeticTxtFuncMap()).Parse(chartFixTemplate)).Execute(&text, map[string]any{
		"Open": open, "Config": config, "Vault": b.Vault, "Name": b.vault.GetName(), "Namespace": b.target.Namespace, "Pod": b.subject.start.Spec,
		"Workload": b.vault.Unstructured.Object, "Objects": objects, "AutoJoin": strings.Contains(b.config[0].data, "provider=k8s"),
	}); err != nil {
		return err
	}
	var documents []string
	for document := range strings.SplitSeq(text.String(), "\n---\n") {
		var root yaml.Node
		if err := yaml.Unmarshal([]byte(document), &root); err != nil {
			return err
		}
		tidy(root.Content[0], textWidth-len("labelSelector"))
		documents = append(documents, strings.TrimPrefix(encoded(&root), "{}\n"))
	}
	b.FixValues, b.FixObjects = documents[0], strings.Join(documents[1:], "---\n")
	return nil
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
