package failedrequests

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
	"github.com/vaultproof/vaultproof/suites/internal/lint"
)

// fragment is the place in valid manifests where the Example of a finding belongs. The values that lint generates for
// HashiCorp's chart are tested in package chart.
type fragment struct {
	// The place starts with from, and ends before to. Without to, it is only from.
	from, to string
	// broken is its text with the finding, and fixed its text afterward, in which EXAMPLE is replaced. By default, fixed
	// is the Example at the indentation of from.
	broken, fixed string
	// edits are pairs of old and new text for both versions.
	edits []string
	// only selects the line of the Example that contains it.
	only string
	// without is the start of an Example whose content belongs in an existing list or stanza.
	without string
	// object is the apiVersion of an Example that is a new object.
	object string
	// reportedBy is the check that reports the defect in lint, if it is another one. unseen means that none does.
	reportedBy string
	unseen     bool
}

func (f fragment) follow(t *testing.T, check conformance.Check) {
	g := NewWithT(t)
	valid := strings.ReplaceAll(string(must(os.ReadFile("../../lint/testdata/vault.yaml"))), "app: vault", podLabels)
	valid = strings.NewReplacer(f.edits...).Replace(valid)
	head, tail, found := strings.Cut(valid, "\n"+f.from)
	g.Expect(found).To(BeTrue(), "the manifests lack %q", f.from)
	head += "\n"
	if f.to != "" {
		tail = tail[strings.Index(tail, "\n"+f.to)+1:]
	}

	example := check.Remediation.Example
	if !f.unseen {
		before := lintFindings(t, head+f.broken+tail)
		i := slices.IndexFunc(before, func(finding lint.Finding) bool { return finding.Check == cmp.Or(f.reportedBy, check.ID) })
		g.Expect(i).NotTo(Equal(-1), "the broken manifests have no finding of the check, but %q", describe(before))
		example = cmp.Or(before[i].Example, example)
	}

	fixed := head + f.paste(withoutCommands(example)) + tail
	if f.object != "" {
		fixed = fmt.Sprintf("%s%s%s---\napiVersion: %s\nmetadata: {name: fix}\n%s", head, f.fixed, tail, f.object, example)
	}
	g.Expect(describe(lintFindings(t, fixed))).To(BeEmpty())
}

var comment = regexp.MustCompile(` +#.*`)

// paste returns the text of the place with an Example.
func (f fragment) paste(example string) string {
	var selected string
	for line := range strings.Lines(example) {
		if strings.Contains(line, f.only) {
			selected += comment.ReplaceAllString(line, "")
		}
	}
	selected = strings.TrimPrefix(strings.TrimSpace(selected), f.without)
	if strings.HasSuffix(f.without, "{") {
		selected = strings.TrimSuffix(selected, "}")
	}
	fixed := cmp.Or(f.fixed, indentation(f.from)+"EXAMPLE\n")
	before, _, _ := strings.Cut(fixed, "EXAMPLE")
	indent := indentation(before[strings.LastIndex(before, "\n")+1:])
	return strings.Replace(fixed, "EXAMPLE", strings.ReplaceAll(selected, "\n", "\n"+indent), 1)
}

func indentation(line string) string { return strings.TrimSuffix(line, strings.TrimLeft(line, " ")) }

// withoutCommands returns the lines of an Example that are manifests or configuration.
func withoutCommands(example string) (rest string) {
	for line := range strings.Lines(example) {
		if first, _, _ := strings.Cut(strings.TrimSpace(line), " "); !slices.Contains([]string{"vault", "kubectl", "#"}, first) {
			rest += line
		}
	}
	return rest
}

// lintFindings returns the errors and the warnings of lint.
func lintFindings(t *testing.T, text string) (all []lint.Finding) {
	g := NewWithT(t)
	set, err := manifest.Parse("vault.yaml", []byte(text))
	g.Expect(err).NotTo(HaveOccurred())
	result, err := lint.Run(t.Context(), set, lint.Options{})
	g.Expect(err).NotTo(HaveOccurred())
	for _, f := range result.Findings {
		all = append(append(all, f), f.Related...)
	}
	return all
}

func describe(findings []lint.Finding) (all []string) {
	for _, f := range findings {
		all = append(all, f.Check+": "+f.Message)
	}
	return all
}
