package isolation

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/hashicorp/vault/api"
	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/pkg/bounded"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	runreport "github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/walk"
)

var iso12 = conformance.Check{
	ID: "ISO-12", Area: area, Level: conformance.Must, Manner: conformance.ReadOnly,
	Assertion: "No auth role that accepts any client has a policy that is equivalent to root",
	Source:    "HashiCorp's production hardening guide: use least privilege, and bind roles to specific identities",
	Observe:   "reads the roles of the Kubernetes, JWT, OIDC, AppRole and TLS certificate auth methods, and evaluates the policies of those with wildcard bindings. It does not log in",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "Any client can log in with permissions equivalent to root",
		Impact:  "Any workload that can reach Vault can read every secret and change every policy.",
		Fix:     "Bind the role to specific identities, or remove the policy from it. Then revoke the tokens that the auth method issued, and review the audit log.",
		Example: `vault write auth/kubernetes/role/ROLE bound_service_account_names=ACCOUNT bound_service_account_namespaces=NAMESPACE
vault token revoke -mode=path auth/kubernetes/login
`,
	},
}

var _ = conformance.It(iso12, conformance.Conformance, func(ctx ginkgo.SpecContext, r *conformance.Case) error {
	var settings accessSettings
	err := walk.Read(ctx, r, func(c *api.Client) (err error) {
		settings, err = readAccessSettings(ctx, c, r.Rand)
		return err
	})
	if err != nil {
		r.Warn("the auth roles were not checked: %s", bounded.Sentence(err))
		return nil
	}
	for _, coverage := range settings.coverage {
		r.Cover(coverage)
	}
	if len(settings.denied) > 0 {
		r.Warn("some auth roles were not checked: the token lacks permission to read %s", enumerate(settings.denied))
	}
	r.Measure("auth_roles_total", float64(settings.roles))
	failures, warnings := settings.evaluate()
	same := func(finding string) string { return finding }
	return conclude(r, describeFirst(failures, "roles", same), describeFirst(warnings, "roles", same))
})

// accessSettings are the roles with wildcard bindings, and their policies.
type accessSettings struct {
	// rolePaths has the path that lists the roles of each auth method, such as auth/kubernetes/role.
	rolePaths []string
	open      []openRole
	// policies lacks those that could not be read. A policy that does not exist has no rules.
	policies map[string][]aclRule

	roles    int
	denied   []string // paths
	coverage []runreport.Coverage
}

// authPath is a role, or the list of roles, of an auth method.
type authPath struct{ method, path string }

func readAccessSettings(ctx context.Context, c *api.Client, random *rand.Rand) (accessSettings, error) {
	mounts, err := c.Sys().ListAuthWithContext(ctx)
	if err != nil {
		return accessSettings{}, fmt.Errorf("reading sys/auth: %w", err)
	}
	var s accessSettings
	var lists []authPath
	for _, mount := range slices.Sorted(maps.Keys(mounts)) {
		if method, ok := authMethods[mounts[mount].Type]; ok {
			lists = append(lists, authPath{mounts[mount].Type, "auth/" + mount + method.roles})
			s.rolePaths = append(s.rolePaths, "auth/"+mount+method.roles)
		}
	}
	listed, err := readAllowed(ctx, &s, random, "auth methods", lists, walk.MaxMounts, func(ctx context.Context, list authPath) ([]authPath, error) {
		names, err := walk.Keys(ctx, c, list.path)
		roles := make([]authPath, len(names))
		for i, name := range names {
			roles[i] = authPath{list.method, list.path + "/" + name}
		}
		return roles, err
	})
	if err != nil {
		return s, err
	}
	roles, err := readAllowed(ctx, &s, random, "auth roles", slices.Concat(listed...), walk.MaxRoles, func(ctx context.Context, role authPath) (openRole, error) {
		secret, err := c.Logical().ReadWithContext(ctx, role.path)
		if err != nil || secret == nil { // it was deleted
			return openRole{}, err
		}
		return parseRole(role, secret.Data)
	})
	if err != nil {
		return s, err
	}
	s.roles = len(roles)
	s.open = slices.DeleteFunc(roles, func(role openRole) bool { return role.accepts == "" })
	return s, s.readPolicies(ctx, c, random)
}

func (s *accessSettings) readPolicies(ctx context.Context, c *api.Client, random *rand.Rand) error {
	const prefix = "sys/policies/acl/"
	unique := map[string]bool{}
	for _, role := range s.open {
		for _, name := range role.policies {
			unique[name] = true
		}
	}
	var paths []authPath
	for _, name := range slices.Sorted(maps.Keys(unique)) {
		paths = append(paths, authPath{path: prefix + name})
	}
	type policy struct {
		name  string
		rules []aclRule
		err   error
	}
	policies, err := readAllowed(ctx, s, random, "policies", paths, walk.MaxRoles, func(ctx context.Context, at authPath) (policy, error) {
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
	return err
}

// readAllowed reads a sample of the paths, and records those that the token may not read.
func readAllowed[V any](ctx context.Context, s *accessSettings, random *rand.Rand, what string, paths []authPath, limit int, read func(context.Context, authPath) (V, error)) ([]V, error) {
	type result struct {
		value  V
		denied string
	}
	results, coverage, err := walk.Sample(ctx, random, what, paths, limit, func(ctx context.Context, at authPath) (result, error) {
		value, err := read(ctx, at)
		switch {
		case walk.Denied(err):
			return result{denied: at.path}, nil
		case err != nil:
			return result{}, fmt.Errorf("reading %s: %w", at.path, err)
		}
		return result{value: value}, nil
	})
	s.coverage = append(s.coverage, coverage)
	var values []V
	for _, r := range results {
		if r.denied != "" {
			s.denied = append(s.denied, r.denied)
		} else {
			values = append(values, r.value)
		}
	}
	return values, err
}

// evaluate fails a role only if it accepts any client and its policies are known to be equivalent to root.
func (s accessSettings) evaluate() (failures, warnings []string) {
	for _, role := range s.open {
		subject := "role " + role.path + " accepts " + role.accepts
		var rules []aclRule
		var unknown []string
		for _, name := range role.policies {
			known, ok := s.policies[name]
			if rules = append(rules, known...); !ok {
				unknown = append(unknown, name)
			}
		}
		power, proven := newACL(rules).power(role, s.rolePaths)
		switch {
		case slices.Contains(role.policies, "root"):
			warnings = append(warnings, subject+" and has the root policy, so Vault refuses its logins: delete the role")
		case len(unknown) > 0: // one of them may deny what the others allow
			warnings = append(warnings, subject+", and these of its policies could not be read: "+enumerate(unknown))
		case power == "":
		case role.anyone && proven:
			failures = append(failures, subject+", and its "+power)
		default:
			warnings = append(warnings, subject+", and its "+power)
		}
	}
	return failures, warnings
}
