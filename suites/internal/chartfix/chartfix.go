// Package chartfix writes the values of HashiCorp's Helm chart that fix the findings of lint or of an audit, and the
// objects that the chart cannot create.
package chartfix

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"slices"
	"strings"
	"sync"
	"text/template"

	"github.com/Masterminds/sprig/v3"
	"go.yaml.in/yaml/v4"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

//go:embed values.tmpl
var valuesText string

var valuesTemplate = sync.OnceValue(func() *template.Template {
	return template.Must(template.New("").Funcs(sprig.HermeticTxtFuncMap()).Parse(valuesText))
})

// lineWidth is the length above which a collection gets a line for each item.
const lineWidth = 101

// errDiffers replaces the errors of the template and of its YAML, which may quote a credential.
var errDiffers = errors.New("the workload differs too much from that of HashiCorp's chart")

// Finding is a finding that is not accepted. The Cause of a warning is empty.
type Finding struct{ Check, Cause string }

// Checks returns the checks whose findings call for a fix.
func Checks(findings []Finding) (checks []string) {
	for _, f := range findings {
		// A slow election, a missing retry_join and a single injector cannot be accepted, so only a finding adds their fixes.
		advice := f.Check == "OPS-21" || f.Check == "OPS-26" || f.Check == "OPS-29"
		if !slices.Contains(checks, f.Check) && (f.Cause != "" || advice && len(checks) > 0) {
			checks = append(checks, f.Check)
		}
	}
	return checks
}

// Applies reports whether Vault's container and configuration are those of HashiCorp's chart.
func Applies(start *nextstart.Start) bool {
	files := start.Config().Files
	return start.Container == "vault" && len(files) == 1 && files[0].Key == "extraconfig-from-values.hcl"
}

// Chart is a release of HashiCorp's chart with its findings.
type Chart struct {
	target   *target.Target
	traits   target.Traits
	start    *nextstart.Start
	objects  map[string]any
	findings []Finding
	// neighbors are the clients that a NetworkPolicy must admit.
	neighbors []nextstart.Client
	// unsealerNeedsClientService means that a fix must not remove sealed pods from the Services for clients.
	unsealerNeedsClientService bool
}

// New requires a Vault to which the package [Applies]. objects has the fields of its workload and of the other objects
// in its namespace, by "KIND NAME".
func New(ctx context.Context, t *target.Target, start *nextstart.Start, objects map[string]any, findings []Finding) *Chart {
	traits, _ := t.Traits(ctx) // the checks have read them
	return &Chart{
		target: t, traits: traits, start: start, objects: objects, findings: findings, neighbors: start.Neighbors(ctx, t),
		unsealerNeedsClientService: start.ReadUnsealers(ctx, t, traits).Through(ctx, t.ClientServices...) != "",
	}
}

// Fix returns the values and the objects that fix the findings of some checks. The values are one document, because
// Helm replaces an entire list or string. redact omits what may be a credential.
func (c *Chart) Fix(checks []string, redact bool) (values, objects string, _ error) {
	open := map[string]bool{} // by check and by cause
	for _, f := range c.findings {
		if kind, _, _ := strings.Cut(f.Cause, "/"); slices.Contains(checks, f.Check) {
			open[f.Check], open[kind] = true, true
		}
	}
	open["ISO-04"] = open["ISO-04"] && target.Startable(c.target.ImageIn(c.start.Spec)) == nil
	if c.unsealerNeedsClientService { // the advice of ACT-03 names the step that must come first
		open["TLS-08"] = open["TLS-08"] && !open["sealed-pod-is-ready"] // its fix has the same readiness probe
		open["service-publishes-unready-pods"], open["sealed-pod-is-ready"] = false, false
	}
	name, hcl := cmp.Or(c.target.StatefulSet, c.target.Deployment), string(c.start.Config().Files[0].Data)
	config := fixConfig(hcl, name, c.traits.Replicas, open, redact)
	var text strings.Builder
	if err := valuesTemplate().Execute(&text, map[string]any{
		"Open": open, "Config": config, "Vault": c.traits, "Name": name, "Namespace": c.target.Namespace, "Pod": c.start.Spec,
		"Workload": c.objects[c.target.Workload()], "Objects": c.objects, "Clients": c.neighbors,
		"AutoJoin": strings.Contains(hcl, "provider=k8s"), "Redact": redact,
	}); err != nil {
		return "", "", errDiffers
	}
	var documents []string
	for document := range strings.SplitSeq(text.String(), "\n---\n") {
		var root yaml.Node
		if err := yaml.Unmarshal([]byte(document), &root); err != nil {
			return "", "", errDiffers
		}
		tidy(root.Content[0], lineWidth)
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
