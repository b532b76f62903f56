package isolation

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"

	"github.com/hashicorp/vault/api"
	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	runreport "github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

var openRootRole = conformance.Cause{ID: "open-root-role", Legacy: true}

var iso12 = conformance.Check{
	ID: "ISO-12", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "no auth role gives root access to every client",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "No auth role that accepts any client has a policy that is equivalent to root",
	Source:    "HashiCorp's production hardening guide: use least privilege, and bind roles to specific identities",
	Observe: "reads the roles of the Kubernetes, JWT, OIDC, AppRole and TLS certificate auth methods, and evaluates the policies of those with wildcard bindings, also in child namespaces. It does not log in. " +
		"Unless it has bound CIDRs other than 0.0.0.0/0 and ::/0, a role accepts any client if it has * as both service account and namespace (Kubernetes), " +
		"no bound subject or claims or only the glob * (JWT), bind_secret_id=false (AppRole), or * as the allowed name (certificates). " +
		"A narrower wildcard is a warning, as are an oidc role without bound claims, whose provider may limit its users, and a CA without allowed names, which may exist only for this role. " +
		"Policies are equivalent to root if they can write policies, auth roles or identities, create tokens with any policy, or use sudo on all of sys/. " +
		"A rule with parameter constraints or a required approval is only a warning, as is an unparsable policy or access to all secrets: of any one secrets engine if the role accepts any client, and otherwise of every KV engine. " +
		"Policies from identity entities and groups, templated paths, login MFA and other auth methods are not evaluated. " +
		"On Vault Enterprise and OpenBao, it reads up to 50 child namespaces, three levels deep",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "Any client can log in with permissions equivalent to root",
		Impact:  "Any workload that can reach Vault can read every secret and change every policy.",
		Fix: "Clients that the new binding omits can no longer log in, and revoking the tokens of the auth method " +
			"revokes those of all its roles, with their leases. Bind the role to specific identities, or remove the " +
			"policy from it. Review the audit log. If an unknown client may have logged in, revoke the tokens, and " +
			"restart the clients that do not log in again by themselves.",
		Example: `vault write auth/MOUNT/role/ROLE bound_service_account_names=ACCOUNT bound_service_account_namespaces=NAMESPACE
vault token revoke -mode=path auth/MOUNT/login
`,
	},
}

var _ = conformance.Assert(iso12, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("evaluating the roles and policies of every auth mount")
	var result assess.Result
	var roles int
	r.Unchecked("the auth roles", walk.Read(ctx, r, func(c *api.Client) error {
		result, roles = searchOpenRoles(ctx, c, r.Rand, walk.HasNamespaces(r.Traits))
		r.Measure("auth_roles_total", float64(roles))
		return nil
	}))
	reason := result.Record(r)
	g.Expect(result.Defects).To(BeEmpty(), reason)
	if roles == 0 {
		return r.NotApplicable("Vault has no role of the Kubernetes, JWT, OIDC, AppRole or TLS certificate auth methods")
	}
	return nil
})

// searchOpenRoles evaluates the roles in the root namespace and, if Vault has any, in its child namespaces.
func searchOpenRoles(ctx context.Context, c *api.Client, random *rand.Rand, hasNamespaces bool) (result assess.Result, roles int) {
	namespaces := []string{""}
	if hasNamespaces {
		children, coverage, err := walk.Namespaces(ctx, c)
		result.Unchecked("whether Vault has child namespaces", err)
		result.Cover(coverage)
		namespaces = append(namespaces, children...)
	}
	for _, namespace := range namespaces {
		settings := readAccessSettings(ctx, c.WithNamespace(namespace), random)
		var prefix, suffix string
		if namespace != "" {
			prefix, suffix = "namespace "+namespace+": ", " in namespace "+namespace
		}
		for _, err := range settings.failed {
			if namespace != "" {
				err = walk.InChildNamespace(err)
			}
			result.Unchecked("the auth roles"+suffix, err)
		}
		for _, coverage := range settings.coverage {
			coverage.What += suffix
			result.Cover(coverage)
		}
		if target.Denied(settings.mountsErr) { // that access is only a warning, and an existing policy may lack the path
			result.Omitted = append(result.Omitted, "the access of open roles to the secrets engines"+suffix+", which requires read on sys/mounts")
		} else {
			result.Unchecked("the secrets engines"+suffix, settings.mountsErr)
		}
		if len(settings.unknown) > 0 {
			result.Omitted = append(result.Omitted, "the roles of "+enumerate(settings.unknown)+suffix)
		}
		result.Add(settings.evaluate(prefix))
		roles += settings.roles
	}
	return result, roles
}

// accessSettings are the roles with wildcard bindings, and their policies.
type accessSettings struct {
	// rolePaths has the path that lists the roles of each auth method, such as auth/kubernetes/role.
	rolePaths []string
	// unknown has the mounts with roles whose bindings are not evaluated.
	unknown []string
	open    []openRole
	// policies lacks those that could not be read. A policy that does not exist has no rules.
	policies map[string][]aclRule
	// mounts are the secrets engines. They are read only if a role is open, and mountsErr is why they could not be.
	mounts    map[string]*api.MountOutput
	mountsErr error
	// tokens counts the tokens of each auth method with an open role, by its path. It lacks those that could not be listed.
	tokens map[string]int

	roles    int
	failed   []error // requests
	coverage []runreport.Coverage
}

// authPath is a role, or the list of roles, of an auth method.
type authPath struct{ method, path string }

func readAccessSettings(ctx context.Context, c *api.Client, random *rand.Rand) accessSettings {
	mounts, err := c.Sys().ListAuthWithContext(ctx)
	if err != nil {
		return accessSettings{failed: []error{fmt.Errorf("reading sys/auth: %w", err)}}
	}
	s := accessSettings{unknown: walk.MountsOfType(mounts, "alicloud", "aws", "azure", "cf", "gcp", "oci", "saml")}
	var lists []authPath
	for _, mount := range slices.Sorted(maps.Keys(mounts)) {
		if method, ok := authMethods[mounts[mount].Type]; ok {
			lists = append(lists, authPath{mounts[mount].Type, "auth/" + mount + method.roles})
			s.rolePaths = append(s.rolePaths, "auth/"+mount+method.roles)
		}
	}
	listed := readEach(ctx, &s, random, "auth methods", lists, walk.MaxMounts, func(ctx context.Context, list authPath) ([]authPath, error) {
		names, err := walk.Keys(ctx, c, list.path)
		roles := make([]authPath, len(names))
		for i, name := range names {
			roles[i] = authPath{list.method, list.path + "/" + name}
		}
		return roles, err
	})
	roles := readEach(ctx, &s, random, "auth roles", slices.Concat(listed...), walk.MaxRoles, func(ctx context.Context, role authPath) (openRole, error) {
		secret, err := c.Logical().ReadWithContext(ctx, role.path)
		if err != nil || secret == nil { // it was deleted
			return openRole{}, err
		}
		return parseRole(role, secret.Data)
	})
	s.roles = len(roles)
	s.open = slices.DeleteFunc(roles, func(role openRole) bool { return role.accepts == "" })
	s.readPolicies(ctx, c, random)
	if len(s.open) > 0 {
		s.mounts, s.mountsErr = c.Sys().ListMountsWithContext(ctx)
	}
	s.countTokens(ctx, c)
	return s
}

// countTokens ignores a failed request, because only the advice depends on the count.
func (s *accessSettings) countTokens(ctx context.Context, c *api.Client) {
	s.tokens = map[string]int{}
	mounts := sets.New[string]()
	for _, role := range s.open {
		if role.anyone {
			mounts.Insert(role.mount())
		}
	}
	for _, mount := range sets.List(mounts) {
		leases, err := walk.Keys(ctx, c, "sys/leases/lookup/"+mount+"/login/")
		if err == nil {
			s.tokens[mount] = len(leases)
		}
	}
}

// mount returns the path of the role's auth method, such as auth/kubernetes.
func (r openRole) mount() string { return path.Dir(path.Dir(r.path)) }

func (s *accessSettings) readPolicies(ctx context.Context, c *api.Client, random *rand.Rand) {
	const prefix = "sys/policies/acl/"
	unique := sets.New[string]()
	for _, role := range s.open {
		unique.Insert(role.policies...)
	}
	var paths []authPath
	for _, name := range sets.List(unique) {
		paths = append(paths, authPath{path: prefix + name})
	}
	type policy struct {
		name  string
		rules []aclRule
		err   error
	}
	policies := readEach(ctx, s, random, "policies", paths, walk.MaxRoles, func(ctx context.Context, at authPath) (policy, error) {
		p := policy{name: strings.TrimPrefix(at.path, prefix)}
		text, err := c.Sys().GetPolicyWithContext(ctx, p.name)
		p.rules, p.err = parseACL(p.name, text)
		return p, err
	})
	s.policies = map[string][]aclRule{}
	for _, p := range policies {
		if p.err == nil {
			s.policies[p.name] = p.rules
		}
	}
}

// readEach reads a sample of the paths. It records a failed request and continues, so that it hides no other role.
func readEach[V any](ctx context.Context, s *accessSettings, random *rand.Rand, what string, paths []authPath, limit int, read func(context.Context, authPath) (V, error)) []V {
	type result struct {
		value V
		err   error
	}
	results, coverage, err := walk.Sample(ctx, random, what, paths, limit, func(ctx context.Context, at authPath) (result, error) {
		value, err := read(ctx, at)
		if err != nil {
			err = fmt.Errorf("reading %s: %w", at.path, err)
		}
		return result{value, err}, nil
	})
	if err != nil {
		s.failed = append(s.failed, fmt.Errorf("reading the %s: %w", what, err))
	}
	s.coverage = append(s.coverage, coverage)
	var values []V
	for _, r := range results {
		if r.err != nil {
			s.failed = append(s.failed, r.err)
		} else {
			values = append(values, r.value)
		}
	}
	return values
}

// evaluate fails a role only if it accepts any client and its policies are known to be equivalent to root. prefix
// names a child namespace.
func (s accessSettings) evaluate(prefix string) (result assess.Result) {
	for _, role := range s.open {
		subject := prefix + "role " + role.path + " accepts " + role.accepts
		var rules []aclRule
		var unknown []string
		for _, name := range role.policies {
			known, ok := s.policies[name]
			rules = append(rules, known...)
			if !ok {
				unknown = append(unknown, name)
			}
		}
		power, proven := newACL(rules).power(role, s.rolePaths, s.mounts)
		switch {
		case slices.Contains(role.policies, "root"):
			result.Warn("%s and has the root policy, so Vault refuses its logins: delete the role", subject)
		case len(unknown) > 0: // one of them may deny what the others allow
			result.Warn("%s, and these of its policies could not be read: %s; verify that they grant only what any such "+
				"client may have", subject, enumerate(unknown))
		case power != "":
			cause := openRootRole.Of(prefix + role.path)
			if count, known := s.tokens[role.mount()]; known {
				cause.Fix = fmt.Sprintf("This can revoke %d %s of %s/. %s",
					count, english.Plural(count, "token", "tokens"), role.mount(), iso12.Remediation.Fix)
				cause.Example = iso12.Remediation.Example
			}
			result.FailIf(cause, role.anyone && proven, "%s, and its %s", subject, power)
		}
	}
	return result
}
