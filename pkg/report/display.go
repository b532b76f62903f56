package report

import (
	"cmp"
	"strings"
)

func textsOf[T any](all []T, text func(T) string) (texts []string) {
	for _, one := range all {
		texts = append(texts, text(one))
	}
	return texts
}

func nonEmpty(texts ...string) []string {
	return without(texts, func(text string) bool { return text == "" })
}

// vault names the version and the build that were tested, as far as they are known.
func (t Target) vault() string { return strings.Join(nonEmpty(t.VaultVersion, t.VaultBuild), ", ") }

// where names the cluster, the context and the namespace, as far as they are known.
func (t Target) where() string {
	parts := withValues([]fact{{"cluster", t.Cluster}, {"context", t.Context}, {"namespace", t.Namespace}})
	return Capitalized(strings.Join(textsOf(parts, func(part fact) string { return part.Name + " " + part.Value }), ", "))
}

// labels are the standard terms for names that are stored in report.json and therefore cannot change.
var labels = map[string]string{
	"custody":                   "key store",
	"entrance":                  "ingress",
	"fence":                     "stale label correction",
	"place outside":             "external host",
	"pod names in answers":      "hostname response header",
	"route to the active pod":   "active Service",
	"service of the active pod": "active Service",
	"services for clients":      "client Services",
}

// Label returns the name to display for a trait, or for a key of the target's Found and Unseen.
func Label(name string) string { return cmp.Or(labels[name], name) }
