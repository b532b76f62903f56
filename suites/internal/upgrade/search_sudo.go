package upgrade

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// sudoPath is an existing endpoint at which a release began to require sudo. A token's capabilities do not show that.
type sudoPath struct {
	// path has + for any name. A rule that starts with prefix was written for it.
	path, prefix string
	// operations are the capabilities that the endpoint supports.
	operations []string
	// usedWith is an optional path. The clients of a policy that has sudo there use this endpoint too.
	usedWith string
}

// search finds the rules that are meant for the endpoint. A broader one may permit it by accident, so that is a manual check.
func (p sudoPath) search() *search {
	return &search{
		in: []part{partPolicies}, manual: "a policy permits " + p.path + " through a wildcard, without sudo",
		unaffected: func(f *facts) bool { return len(p.find(f, true)) == 0 },
		find:       func(f *facts) []Hit { return p.find(f, false) },
	}
}

// find returns the rules that permit the endpoint without sudo, also in a child namespace.
func (p sudoPath) find(f *facts, broadRules bool) (hits []Hit) {
	for name, rules := range f.parsedPolicies() {
		for _, one := range f.all() {
			namespace := strings.TrimPrefix(one.namespace, f.namespace)
			used := p.usedWith != "" && slices.ContainsFunc(rules, func(r vaulthcl.Rule) bool {
				return permits(r, "sudo") && mayMatch(r.Path, namespace+p.usedWith)
			})
			for _, rule := range rules {
				meant := used || strings.HasPrefix(rule.Path, namespace+p.prefix)
				hit := Hit{"policy " + name, fmt.Sprintf("path %s lacks sudo", rule.Path), causeOf("policy", name+":"+rule.Path)}
				listed := slices.ContainsFunc(hits, func(h Hit) bool { return h.cause.ID == hit.cause.ID })
				if (meant || broadRules) && !listed && permits(rule, p.operations...) && lacksSudo(rule, rules, namespace+p.path) {
					hits = append(hits, hit)
				}
			}
		}
	}
	return hits
}

// lacksSudo reports whether a rule applies to a path without sudo, and no rule of its policy changes that.
func lacksSudo(rule vaulthcl.Rule, policy []vaulthcl.Rule, path string) bool {
	return mayMatch(rule.Path, path) && !slices.ContainsFunc(policy, func(other vaulthcl.Rule) bool {
		if other.Path == rule.Path { // Vault merges them
			return slices.Contains(other.Capabilities, "sudo") || slices.Contains(other.Capabilities, "deny")
		}
		covers := vaulthcl.MatchesPath(other.Path, path) || other.Path == narrowed(path, rule.Path)
		return covers && comparePriority(other.Path, rule.Path) > 0
	})
}

// narrowed replaces each + of a path with the name that a rule has in its place.
func narrowed(path, rule string) string {
	names, ruleNames := strings.Split(path, "/"), strings.Split(rule, "/")
	for i, name := range names[:min(len(names), len(ruleNames))] {
		if name == "+" && !strings.HasSuffix(ruleNames[i], "*") {
			names[i] = ruleNames[i]
		}
	}
	return strings.Join(names, "/")
}

// comparePriority orders the paths of two rules that match the same request. Vault applies the greater one.
func comparePriority(a, b string) int {
	firstWildcard := func(path string) int { return strings.IndexAny(path+"*", "+*") }
	return cmp.Or(
		cmp.Compare(firstWildcard(a), firstWildcard(b)),
		cmp.Compare(strings.Count(b, "*"), strings.Count(a, "*")),
		cmp.Compare(strings.Count(b, "+"), strings.Count(a, "+")),
		cmp.Compare(len(a), len(b)),
	)
}
