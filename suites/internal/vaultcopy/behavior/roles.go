package behavior

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

const (
	// maxUsedRoles limits the roles of a mount that are used. Those after firstRoles wait until every mount has had
	// its turn, so that a large mount cannot exhaust the time limit.
	maxUsedRoles, firstRoles = 100, 5
	// maxCallers limits the entities that use a role with a template. One is enough for any other role.
	maxCallers = 12
	// maxDenied limits the entities that are tried although Vault denies their request.
	maxDenied = 10
)

// eachRole calls record for a sample of the roles in a folder, such as "pki/roles/".
func (r *recorder) eachRole(noun, folder string, record func(name string, stored response)) {
	mount := r.scope.mount
	for i, name := range r.sampleOf(noun, r.listRoles(folder), maxUsedRoles) {
		step := func() {
			r.within(scope{mount, folder + name}, func() {
				r.skip(noProbe)
				if r.late() {
					return
				}
				stored := r.send(get(folder + name))
				if r.readable("role", stored) {
					record(name, stored)
				}
			})
		}
		if i < firstRoles {
			step()
		} else {
			r.postponed = append(r.postponed, step)
		}
	}
}

// listRoles adds the roles in a folder to the checklist, and returns their names.
func (r *recorder) listRoles(folder string) []string {
	names := without(r.list(strings.TrimSuffix(folder, "/")), []string{ownName})
	for _, name := range names {
		r.checklist.roles[folder+name] = notSampled
	}
	return names
}

// within attributes the probes that record adds to a scope.
func (r *recorder) within(s scope, record func()) {
	outer := r.scope
	r.scope = s
	record()
	r.scope = outer
}

// roleUse is one kind of request that clients send for a role.
type roleUse struct {
	area    Area
	standIn StandIn
	// path is the endpoint that the policies of a client must allow.
	path string
	// preferred, if set, is an equivalent endpoint. An entity that may use both uses only that one.
	preferred string
	// template has the settings of the role that Vault expands for this request. It may be empty.
	template string
	send     func(*session, caller)
}

// caller is the sender of a request. Its zero value is the administrator, who has no entity.
type caller struct {
	token      string
	parameters map[string]parameter
}

func (c caller) expand(template string) string {
	expanded, _ := fillTemplate(template, c.parameters)
	return expanded.sent
}

// useAsAdmin records a use of a role with the session's own token.
func (a *accessRecorder) useAsAdmin(use roleUse) {
	a.record(probe{area: use.area, standIn: use.standIn, run: func(s *session) { use.send(s, caller{}) }})
}

// useAsEntities records a use of a role by a sample of the entities whose policies allow it. The sample prefers
// those for which the template expands to unusual characters. It reports whether the use worked for any of them.
func (a *accessRecorder) useAsEntities(use roleUse) (worked bool) {
	classes := map[string]string{}
	for id, c := range a.clients {
		expanded, complete := fillTemplate(use.template, c.parameters)
		covered := use.preferred != "" && len(c.policiesFor(use.preferred)) > 0
		if complete && !covered && len(c.policiesFor(use.path)) > 0 {
			classes[id] = punctuation(expanded.sent)
		}
	}
	remaining := 1
	if templateParameter.MatchString(use.template) {
		remaining = maxCallers
	}
	classOf := func(id string) string { return classes[id] }
	for _, id := range sample(slices.Collect(maps.Keys(classes)), remaining+maxDenied, classOf) {
		if remaining == 0 || a.late() {
			break
		}
		p := a.probeAs(a.clients[id], use)
		observed := a.run(p)
		// A matching rule may lack the capability, or another rule may override it.
		if !slices.ContainsFunc(observed, func(o *observation) bool { return o.code == http.StatusForbidden }) {
			a.probes = append(a.probes, recordedProbe{p, a.scope, observed})
			remaining--
		}
		worked = worked || slices.ContainsFunc(observed, func(o *observation) bool { return !o.setup && o.worked() })
	}
	return worked
}

func (a *accessRecorder) probeAs(c client, use roleUse) probe {
	policies := distinct(append(without(c.policiesFor(use.path), c.identityPolicies), "default"))
	return probe{
		area: use.area, standIn: use.standIn, subject: fmt.Sprintf("entity %q", c.Name),
		private: privateValues(use.template, c.parameters), wildcards: c.wildcards,
		run: func(s *session) {
			token := a.tokenOf(s, c.entity, policies)
			if token != "" {
				use.send(s, caller{token, c.parameters})
			}
		},
	}
}

// useRole records the uses of a role, and sends the first one as the administrator too. A role with templates counts
// as compared only if each of them has worked for an entity.
func (a *accessRecorder) useRole(uses []roleUse) {
	templated := func(use roleUse) bool { return templateParameter.MatchString(use.template) }
	if len(uses) == 0 {
		return
	}
	if !slices.ContainsFunc(uses, templated) {
		a.useAsAdmin(uses[0])
		for _, use := range uses {
			a.useAsEntities(use)
		}
		return
	}
	if !templated(uses[0]) {
		a.within(scope{mount: a.scope.mount}, func() { a.useAsAdmin(uses[0]) })
	}
	recorded, worked := len(a.probes), map[string]bool{}
	for _, use := range uses {
		if templated(use) {
			template := strings.Join(templateParameter.FindAllString(use.template, -1), " ")
			worked[template] = a.useAsEntities(use) || worked[template]
		}
	}
	maps.DeleteFunc(worked, func(_ string, worked bool) bool { return worked })
	if len(worked) == 0 {
		return
	}
	for i := recorded; i < len(a.probes); i++ {
		a.probes[i].scope.role = ""
	}
	if !a.late() {
		a.skip("no sampled entity has both the permission and a usable value for " + slices.Sorted(maps.Keys(worked))[0])
	}
}

// client is an entity with everything that determines which roles it may use.
type client struct {
	entity
	parameters       map[string]parameter
	identityPolicies []string
	// rules are the expanded paths in each policy that the entity has, or can get from a login.
	rules map[string][]string
	// wildcards means that a template in these policies expands to + or *.
	wildcards bool
}

func (a *accessRecorder) clientOf(e entity) client {
	c := client{entity: e, rules: map[string][]string{}}
	c.parameters, c.identityPolicies = a.identity(e)
	for _, policy := range distinct(slices.Concat(c.identityPolicies, a.possibleLoginPolicies(e))) {
		for _, rule := range a.rules(policy) {
			expanded, complete := fillTemplate(rule, c.parameters)
			if !complete {
				continue
			}
			c.rules[policy] = append(c.rules[policy], expanded.sent)
			example, _ := expand(rule, c.parameters)
			c.wildcards = c.wildcards || strings.ContainsAny(example.sent, "+*")
		}
	}
	return c
}

// policiesFor returns the policies that have a rule for a path.
func (c client) policiesFor(path string) (policies []string) {
	for policy, rules := range c.rules {
		if slices.ContainsFunc(rules, func(rule string) bool { return vaulthcl.MatchesPath(rule, path) }) {
			policies = append(policies, policy)
		}
	}
	return policies
}
