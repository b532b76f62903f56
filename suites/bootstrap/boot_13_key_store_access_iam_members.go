package bootstrap

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// pool matches a Workload Identity Federation principal, which identifies one or more Kubernetes service accounts.
// The name of the pool that Google manages for a project's clusters ends with svc.id.goog.
var pool = regexp.MustCompile(`^principal(?:Set)?://iam\.googleapis\.com/projects/[^/]+/locations/global/workloadIdentityPools/[^/]+/(.+)$`)

// olderMember matches the legacy form, serviceAccount:PROJECT.svc.id.goog[NAMESPACE/NAME].
var olderMember = regexp.MustCompile(`^serviceAccount:[^/\[]+\.svc\.id\.goog\[([^/\]]+)/([^\]]+)\]$`)

// is reports whether a member of an IAM binding includes this account. The pool is not compared: clusters in a project
// share one, and an account with the same name in another pool should not have access to Vault's keys either.
func (i grantee) is(member string) bool {
	if member == "allUsers" || member == "allAuthenticatedUsers" || i.google != "" && member == "serviceAccount:"+i.google {
		return true
	}
	if m := olderMember.FindStringSubmatch(member); m != nil {
		return i.account == account{m[1], m[2]}
	}
	m := pool.FindStringSubmatch(member)
	if m == nil {
		return false
	}
	kind, rest, _ := strings.Cut(m[1], "/")
	switch kind {
	case "subject":
		return rest == fmt.Sprintf("ns/%s/sa/%s", i.namespace, i.name)
	case "namespace":
		return rest == i.namespace
	case "kubernetes.serviceaccount.uid":
		return i.uid != "" && rest == i.uid
	case "kubernetes.cluster", "*":
		return true
	}
	return false
}

// limit matches a comparison of the secret's name in an IAM condition.
var limit = regexp.MustCompile(`resource\.name(?:\.startsWith\(\s*|\s*==\s*)["']projects/[^/"']+/secrets/([^"'/]*)[^"']*["']`)

// covers reports whether a binding with this condition applies to a secret. It supports only alternatives of exact
// names and name prefixes, and returns an error for any other condition.
func covers(condition, secret string) (bool, error) {
	if condition == "" {
		return true, nil
	}
	names := limit.FindAllStringSubmatch(condition, -1)
	rest := strings.Trim(limit.ReplaceAllString(condition, ""), " \t\n()|")
	if len(names) == 0 || rest != "" {
		return false, fmt.Errorf("unsupported IAM condition %q: write it as resource.name.startsWith(\"projects/NUMBER/secrets/PREFIX-\")", condition)
	}
	return slices.ContainsFunc(names, func(name []string) bool { return strings.HasPrefix(secret, name[1]) }), nil
}
