package manifest

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// unreadable is a file in a directory that could not be parsed. Repositories have many, such as the templates of other
// tools, so it is an error only if it may be a part of Vault.
type unreadable struct {
	err error
	// path starts with root, the directory that was passed.
	root, path string
	text       string
}

var (
	templateSyntax = regexp.MustCompile(`\{\{|\{%|<%`)
	// The keys are found in block style, flow style and JSON.
	kindKey     = regexp.MustCompile(`\b(?:kind|apiVersion)"?:[ \t]*["']?(\w+)`)
	identityKey = regexp.MustCompile(`\b(name|namespace|app|instance|chart|image)"?:[ \t]*["']?(?:\S*/)?([\w.-]+)`)
	valuesKey   = regexp.MustCompile(`(?m)^"?(server|vault|openbao)"?:`)
	// decisiveKinds are the kinds whose absence changes a result.
	decisiveKinds = []string{
		"StatefulSet", "Deployment", "HelmRelease", "Application", "Namespace", "ConfigMap", "Service", "Ingress",
		"HTTPRoute", "NetworkPolicy", "PodDisruptionBudget", "Role", "RoleBinding", "ClusterRoleBinding",
	}
)

// requireVaultsFiles returns the error of the first unreadable file that may be a part of Vault.
func (r *reader) requireVaultsFiles() error {
	vaults := r.set.Vaults()
	for _, u := range r.unreadable {
		if u.mayBelongTo(vaults, r.values) {
			return u.err
		}
	}
	return nil
}

// mayBelongTo reports whether the file names Vault, or is next to it and does not name another application. values
// means that Helm values are read too.
func (u unreadable) mayBelongTo(vaults []Vault, values bool) bool {
	dir := filepath.Dir(u.path)
	relative, _ := filepath.Rel(u.root, u.path) // the path starts with the root
	near := dir == filepath.Clean(u.root) || productName.MatchString(relative)
	names, namespaces := []string{"vault", "openbao"}, []string{"vault", "openbao"}
	for _, v := range vaults {
		names, namespaces = append(names, v.GetName()), append(namespaces, v.GetNamespace())
		near = near || dir == filepath.Dir(v.File)
	}
	var kinds []string
	for _, m := range kindKey.FindAllStringSubmatch(u.text, -1) {
		kinds = append(kinds, m[1])
	}
	var named, namesVault, inNamespace, inOtherNamespace bool
	for _, m := range identityKey.FindAllStringSubmatch(u.text, -1) {
		if m[1] == "namespace" {
			inNamespace = inNamespace || slices.Contains(namespaces, m[2])
			inOtherNamespace = inOtherNamespace || !slices.Contains(namespaces, m[2])
		} else {
			named, namesVault = true, namesVault || slices.Contains(names, m[2])
		}
	}
	decisive := slices.ContainsFunc(kinds, func(kind string) bool { return slices.Contains(decisiveKinds, kind) })
	selectsAll := slices.Contains(kinds, "NetworkPolicy") // it may apply to Vault without naming it
	switch {
	case u.text == "": // it could not be opened or decoded
		return productName.MatchString(relative)
	case decisive && namesVault && (inNamespace || !inOtherNamespace), selectsAll && inNamespace:
		return true
	case !near || templateSyntax.MatchString(u.text) || inOtherNamespace && !inNamespace:
		return false
	case len(kinds) == 0:
		return values && valuesKey.MatchString(u.text)
	}
	return !named || selectsAll || productName.MatchString(strings.ToLower(u.text))
}
