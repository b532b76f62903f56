package alerts

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/vaultproof/vaultproof/pkg/report"
)

const namespaceLabel = "namespace"

// Selector matches the alerts that satisfy one expectation.
type Selector struct {
	text, name string
	matchers   []*labels.Matcher
}

// Select parses alert names, each with optional label matchers as in PromQL. One without a matcher for the namespace
// selects only the alerts of Vault's namespace and those without that label, because a Prometheus may watch several Vaults.
func Select(namespace string, texts []string) (selectors []Selector, err error) {
	for _, text := range texts {
		name, matchers, hasLabels := strings.Cut(text, "{")
		s := Selector{text: text, name: strings.TrimSpace(name)}
		if hasLabels {
			s.matchers, err = parser.NewParser(parser.Options{}).ParseMetricSelector("alert{" + matchers)
			s.matchers = slices.DeleteFunc(s.matchers, func(m *labels.Matcher) bool { return m.Name == "__name__" })
		}
		if err != nil || s.name == "" {
			return nil, fmt.Errorf(`invalid alert %s: write NAME or NAME{LABEL="VALUE"}, and keep the shell from removing the quotes`, text)
		}
		if !slices.ContainsFunc(s.matchers, func(m *labels.Matcher) bool { return m.Name == namespaceLabel }) {
			s.matchers = append(s.matchers, labels.MustNewMatcher(labels.MatchRegexp, namespaceLabel, regexp.QuoteMeta(namespace)+"|"))
		}
		selectors = append(selectors, s)
	}
	return selectors, nil
}

func (s Selector) matches(a report.Alert) bool {
	return a.Name == s.name && !slices.ContainsFunc(s.matchers, func(m *labels.Matcher) bool { return !m.Matches(a.Labels[m.Name]) })
}

// describeMissing names an alert that did not fire, and one with other labels that did.
func (s Selector) describeMissing(fired []report.Alert) string {
	i := slices.IndexFunc(fired, func(a report.Alert) bool { return a.Name == s.name })
	switch {
	case i < 0:
		return s.text
	case s.text != s.name:
		return fmt.Sprintf("%s (only %s fired)", s.text, fired[i])
	}
	namespace := fired[i].Labels[namespaceLabel]
	return fmt.Sprintf("%s (it fired for another namespace: if that is the alert you mean, expect %[1]s{namespace=%q})", s.name, namespace)
}

// CutFault splits FAULT=ALERT. It returns only the alert for an entry that applies to every fault.
func CutFault(entry string) (fault, alert string, limited bool) {
	fault, alert, limited = strings.Cut(entry, "=")
	if !limited || strings.Contains(fault, "{") {
		return "", entry, false
	}
	return strings.TrimSpace(fault), strings.TrimSpace(alert), true
}
