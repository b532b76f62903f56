// Package testalerts tests Prometheus alert rules with promtool.
// Not intended for use outside vaultproof.
package testalerts

import (
	"regexp"
	"slices"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// Rule is an alerting rule.
type Rule struct {
	Alert       string            `json:"alert"`
	Expr        string            `json:"expr"`
	For         string            `json:"for,omitempty"`
	Labels      map[string]string `json:"labels,omitempty"`
	Annotations map[string]string `json:"annotations,omitempty"`
}

// Rules are alerting rules in the order of their file.
type Rules []Rule

type ruleFile struct {
	Groups []ruleGroup `json:"groups"`
}

type ruleGroup struct {
	Name     string `json:"name"`
	Interval string `json:"interval,omitempty"`
	Rules    Rules  `json:"rules"`
}

// Parse reads a Prometheus rule file. A field that [Rule] lacks fails the test, because [Rules.Test] would omit it.
func Parse(t testing.TB, text []byte) (rules Rules) {
	t.Helper()
	var file ruleFile
	testutil.Must(t, yaml.UnmarshalStrict(text, &file))
	for _, group := range file.Groups {
		rules = append(rules, group.Rules...)
	}
	if len(rules) == 0 {
		t.Fatal("the file contains no alerting rule")
	}
	return rules
}

// Only returns the rules of these alerts.
func (rules Rules) Only(alerts ...string) Rules {
	return slices.DeleteFunc(slices.Clone(rules), func(r Rule) bool { return !slices.Contains(alerts, r.Alert) })
}

var (
	// notMetrics matches label matchers, ranges, lists of labels, function names and keywords.
	notMetrics = regexp.MustCompile(`\{[^}]*\}|\[[^]]*\]|\b(\w+\s+)?(by|without|on|ignoring)\s*\([^)]*\)|\w+\(|\b(and|or|unless|offset|bool)\b`)
	identifier = regexp.MustCompile(`\b[a-zA-Z_][\w:]*`)
)

// Metrics returns the sorted names of the metrics that the rules use.
func (rules Rules) Metrics() (names []string) {
	for _, r := range rules {
		names = append(names, identifier.FindAllString(notMetrics.ReplaceAllString(r.Expr, " "), -1)...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}
