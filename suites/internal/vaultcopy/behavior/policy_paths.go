package behavior

import (
	"regexp"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// maxPaths limits the paths on which the capabilities of one token are compared.
const maxPaths = 200

var templateParameter = regexp.MustCompile(`\{\{\s*(.*?)\s*\}\}`)

// parameter is the value of a template parameter.
type parameter struct {
	value string
	// private is true for metadata, and for a name that is a credential.
	private bool
}

// rulePath is a path that a rule matches. In reported, the private parameters are not expanded.
type rulePath struct {
	sent, reported string
	// folder means that clients can only list the path.
	folder bool
}

// rules returns the paths of a policy's rules.
func (a *accessRecorder) rules(policy string) (paths []string) {
	paths, parsed := a.parsedRules[policy]
	if parsed {
		return paths
	}
	text := dataOf[struct{ Policy string }](a.cached(get("sys/policies/acl/" + policy))).Policy
	rules, _ := vaulthcl.ParsePolicy(text) // Vault has validated it
	for _, rule := range rules {
		paths = append(paths, rule.Path)
	}
	a.parsedRules[policy] = paths
	return paths
}

// paths returns a path for each rule of the policies, the templated ones first, and then their folders.
func (a *accessRecorder) paths(policies []string, parameters map[string]parameter) []rulePath {
	var rules []string
	for _, policy := range distinct(policies) {
		rules = append(rules, a.rules(policy)...)
	}
	var templated, plain []rulePath
	for _, rule := range distinct(rules) {
		path, complete := expand(rule, parameters)
		switch {
		case !complete: // Vault ignores the rule
		case templateParameter.MatchString(rule):
			templated = append(templated, path)
		default:
			plain = append(plain, path)
		}
	}
	all := slices.Concat(templated, plain)
	a.cover("policy paths", min(len(all), maxPaths), len(all))
	return withFolders(all[:min(len(all), maxPaths)])
}

// withFolders adds the folder of each rule that ends with a wildcard. Vault can apply another rule to the listing of a
// folder than to its entries.
func withFolders(paths []rulePath) []rulePath {
	all := slices.Clone(paths)
	for _, path := range paths {
		folder := rulePath{strings.TrimSuffix(path.sent, ownName), strings.TrimSuffix(path.reported, ownName), true}
		known := slices.ContainsFunc(all, func(other rulePath) bool { return other.sent == folder.sent })
		if strings.HasSuffix(folder.sent, "/") && !known {
			all = append(all, folder)
		}
	}
	return all
}

// expand replaces the wildcards of a rule before its parameters, because a + in a name is not a wildcard.
func expand(rule string, parameters map[string]parameter) (_ rulePath, complete bool) {
	segments := strings.Split(rule, "/")
	for i, segment := range segments {
		if segment == "+" {
			segments[i] = ownName
		}
	}
	path := strings.Join(segments, "/")
	if prefix, glob := strings.CutSuffix(path, "*"); glob {
		path = prefix + ownName
	}
	expanded, complete := fillTemplate(path, parameters)
	return expanded, complete && path != ""
}

// fillTemplate replaces the parameters in a text. complete is false if one has no value.
func fillTemplate(text string, parameters map[string]parameter) (_ rulePath, complete bool) {
	complete = true
	fill := func(withPrivate bool) string {
		return templateParameter.ReplaceAllStringFunc(text, func(match string) string {
			p := parameters[templateParameter.FindStringSubmatch(match)[1]]
			complete = complete && p.value != ""
			if p.private && !withPrivate {
				return match
			}
			return p.value
		})
	}
	expanded := rulePath{sent: fill(true), reported: fill(false)}
	return expanded, complete
}

// privateValues returns the values of the private parameters in a text.
func privateValues(text string, parameters map[string]parameter) (values []string) {
	for _, match := range templateParameter.FindAllStringSubmatch(text, -1) {
		if p := parameters[match[1]]; p.private {
			values = append(values, p.value, withoutGlobs(p.value))
			values = append(values, strings.Split(p.value, ",")...) // Vault quotes the entries of a list separately
		}
	}
	return values
}

// withoutGlobs returns a text that a pattern with * matches.
func withoutGlobs(pattern string) string { return strings.ReplaceAll(pattern, "*", ownName) }

func matchesGlob(pattern, text string) bool {
	matched, _ := regexp.MatchString("^"+strings.ReplaceAll(regexp.QuoteMeta(pattern), `\*`, ".*")+"$", text)
	return matched
}
