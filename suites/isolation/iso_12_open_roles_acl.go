package isolation

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// aclRule is a path block of a policy.
type aclRule struct {
	vaulthcl.Rule
	policy string
}

func parseACL(policy, text string) (rules []aclRule, err error) {
	parsed, err := vaulthcl.ParsePolicy(text)
	for _, rule := range parsed {
		rules = append(rules, aclRule{rule, policy})
	}
	return rules, err
}

// acl has the rules of a token's policies, by their path. Vault merges the rules that have the same path.
type acl map[string][]aclRule

func newACL(rules []aclRule) acl {
	a := acl{}
	for _, rule := range rules {
		a[rule.Path] = append(a[rule.Path], rule)
	}
	return a
}

// match returns the rules that Vault applies to a request: only those with the most specific path.
func (a acl) match(path string) []aclRule {
	if exact, ok := a[path]; ok {
		return exact
	}
	best := ""
	for pattern := range a {
		if vaulthcl.MatchesPath(pattern, path) && (best == "" || comparePriority(pattern, best) > 0) {
			best = pattern
		}
	}
	if best == "" {
		return nil
	}
	return a[best]
}

// comparePriority orders two paths with wildcards as Vault's documentation of policies does. The later wildcard wins,
// then the path without a glob, with fewer + segments, the longer one, and the lexicographically greater one.
func comparePriority(a, b string) int {
	return cmp.Or(
		cmp.Compare(strings.IndexAny(a, "+*"), strings.IndexAny(b, "+*")),
		cmp.Compare(strings.Count(b, "*"), strings.Count(a, "*")),
		cmp.Compare(strings.Count(b, "+"), strings.Count(a, "+")),
		cmp.Compare(len(a), len(b)),
		cmp.Compare(a, b),
	)
}

// grant returns the rule that grants the last of the capabilities on a path, if the path has all of them.
func (a acl) grant(path string, capabilities ...string) (granting aclRule, ok bool) {
	rules := a.match(path)
	having := func(capability string) int {
		return slices.IndexFunc(rules, func(r aclRule) bool { return slices.Contains(r.Capabilities, capability) })
	}
	if having("deny") >= 0 {
		return aclRule{}, false
	}
	for _, capability := range capabilities {
		i := having(capability)
		if i < 0 {
			return aclRule{}, false
		}
		granting = rules[i]
	}
	granting.Conditional = slices.ContainsFunc(rules, func(r aclRule) bool { return r.Conditional })
	return granting, true
}

// anyName stands for a name of the client's choice. Only a wildcard matches it.
const anyName = "\x00"

// anySecret stands for a path of the client's choice.
const anySecret = anyName + "/" + anyName

// escalation is a permission, and what a client can do with it.
type escalation struct {
	path         string
	capabilities []string
	effect       string
}

// escalations lists the permissions with which a client of the role can obtain any other permission.
func escalations(role openRole, rolePaths []string) []escalation {
	create, update := []string{"create"}, []string{"update"}
	var all []escalation
	for _, prefix := range []string{"sys/policies/acl/", "sys/policy/"} {
		all = append(all, escalation{prefix + anyName, update, "write any policy"})
		for _, name := range role.policies {
			all = append(all, escalation{prefix + name, update, "rewrite its own policy " + name})
		}
	}
	for _, path := range []string{"auth/token/create", "auth/token/create-orphan"} {
		all = append(all, escalation{path, []string{"update", "sudo"}, "create tokens with any policy"})
	}
	all = append(all, escalation{role.path, update, "add any policy to its own role"})
	for _, path := range rolePaths {
		all = append(all, escalation{path + "/" + anyName, create, "create auth roles with any policy"}, escalation{path + "/" + anyName, update, "add any policy to auth roles"})
	}
	for _, path := range []string{"identity/entity", "identity/entity/id/" + anyName, "identity/group", "identity/group/name/" + anyName} {
		all = append(all, escalation{path, update, "add any policy to its own identity"})
	}
	return append(all, escalation{"sys/" + anyName, []string{"sudo"}, "use root-protected endpoints"})
}

// power describes the most dangerous permission of a role's tokens, or returns "" if they have none. proven means that
// it is equivalent to root.
func (a acl) power(role openRole, rolePaths []string, mounts map[string]*api.MountOutput) (description string, proven bool) {
	describe := func(e escalation, rule aclRule) string {
		return fmt.Sprintf("policy %s lets the client %s (%s on %q)", rule.policy, e.effect, strings.Join(rule.Capabilities, ", "), rule.Path)
	}
	for _, e := range escalations(role, rolePaths) {
		switch rule, ok := a.grant(e.path, e.capabilities...); {
		case ok && !rule.Conditional:
			return describe(e, rule), true
		case ok && description == "":
			description = describe(e, rule) + ", unless the rule's parameter constraints or approvals prevent it"
		}
	}
	if description != "" {
		return description, false
	}
	for _, e := range []escalation{{anySecret, []string{"update"}, "write to every secrets engine"}, {anySecret, []string{"read"}, "read every secrets engine"}} {
		if rule, ok := a.grant(e.path, e.capabilities...); ok {
			return describe(e, rule), false
		}
	}
	// A team may share its own engine among its clients, so a narrower role must reach all KV engines.
	var kvDenied bool
	for _, path := range slices.Sorted(maps.Keys(mounts)) {
		isKV, granted := mounts[path].Type == "kv" || mounts[path].Type == "generic", false
		for _, e := range entireMount(path, mounts[path]) {
			if rule, ok := a.grant(e.path, e.capabilities...); ok && (isKV || role.anyone) {
				description, granted = cmp.Or(description, describe(e, rule)), true
			}
		}
		kvDenied = kvDenied || isKV && !granted
	}
	if kvDenied && !role.anyone {
		return "", false
	}
	return description, false
}

// entireMount lists the permissions that give access to all secrets of a secrets engine.
func entireMount(path string, mount *api.MountOutput) []escalation {
	read, write := path+"creds/"+anyName, path+anySecret
	switch {
	case strings.HasSuffix(mount.Type, "cubbyhole"), strings.HasSuffix(mount.Type, "system"), strings.HasSuffix(mount.Type, "identity"):
		return nil
	case mount.Type == "kv" && mount.Options["version"] == "2":
		read, write = path+"data/"+anySecret, path+"data/"+anySecret
	case mount.Type == "kv", mount.Type == "generic":
		read = write
	case mount.Type == "pki", mount.Type == "transit": // reading them reveals no secret
		return []escalation{{write, []string{"update"}, "use and change every key in " + path}}
	}
	return []escalation{{read, []string{"read"}, "read every secret in " + path}, {write, []string{"update"}, "write to every path in " + path}}
}
