package alerts

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/report"
)

const namespaceLabel = "namespace"

// Selector matches the alerts that satisfy one expectation.
type Selector struct {
	text, name string
	matchers   []matcher
}

// Select parses alert names, each with optional label matchers as in PromQL. One without a matcher for the namespace
// selects only the alerts of Vault's namespace and those without that label, because a Prometheus may watch several Vaults.
func Select(namespace string, texts []string) (selectors []Selector, err error) {
	for _, text := range texts {
		name, braced, hasLabels := strings.Cut(text, "{")
		list, closed := strings.CutSuffix(strings.TrimSpace(braced), "}")
		matchers, valid := parseMatchers(list)
		s := Selector{text: text, name: strings.TrimSpace(name), matchers: matchers}
		if s.name == "" || !valid || hasLabels && !closed {
			return nil, fmt.Errorf(`invalid alert %s: write NAME or NAME{LABEL="VALUE"}, and keep the shell from removing the quotes`, text)
		}
		if !slices.ContainsFunc(matchers, func(m matcher) bool { return m.label == namespaceLabel }) {
			ownOrNone, err := regexp.Compile("^(" + regexp.QuoteMeta(namespace) + ")?$")
			if err != nil {
				return nil, fmt.Errorf("invalid namespace %q: %w", namespace, err)
			}
			s.matchers = append(matchers, matcher{label: namespaceLabel, value: ownOrNone})
		}
		selectors = append(selectors, s)
	}
	return selectors, nil
}

func (s Selector) matches(a report.Alert) bool {
	return a.Name == s.name && !slices.ContainsFunc(s.matchers, func(m matcher) bool { return !m.matches(a.Labels) })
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
