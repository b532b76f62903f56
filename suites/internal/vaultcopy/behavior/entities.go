package behavior

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// maxRoles limits the roles of an auth method that are searched for templated policies.
const maxRoles = 50

// The limits for the groups whose members are candidates.
const maxGroups, maxMembers = 30, 3

// named is what entities, aliases and groups have in common.
type named struct {
	ID, Name string
	Metadata map[string]string
	Policies []string
}

type entity struct {
	named
	Aliases  []alias
	GroupIDs []string `json:"group_ids"` // includes the inherited groups
	Disabled bool
}

type alias struct {
	named
	CustomMetadata map[string]string `json:"custom_metadata"`
	MountAccessor  string            `json:"mount_accessor"`
	MountPath      string            `json:"mount_path"`
	MountType      string            `json:"mount_type"`
}

// class groups the entities whose names and metadata have the same unusual characters.
func (e entity) class() string {
	texts := slices.AppendSeq([]string{e.Name}, maps.Values(e.Metadata))
	for _, a := range e.Aliases {
		texts = slices.AppendSeq(append(texts, a.Name), maps.Values(a.Metadata))
		texts = slices.AppendSeq(texts, maps.Values(a.CustomMetadata))
	}
	return punctuation(texts...)
}

func (a *accessRecorder) entity(id string) entity {
	return dataOf[entity](a.cached(get("identity/entity/id/" + id)))
}

// identity returns the values of an entity's template parameters, and the policies of the entity and its groups.
func (a *accessRecorder) identity(e entity) (parameters map[string]parameter, policies []string) {
	parameters, policies = map[string]parameter{}, slices.Clone(e.Policies)
	add := func(prefix string, n named) {
		parameters[prefix+".id"], parameters[prefix+".name"] = parameter{value: n.ID}, parameter{value: n.Name}
		for key, value := range n.Metadata {
			parameters[prefix+".metadata."+key] = parameter{value: value, private: true}
		}
	}
	add("identity.entity", e.named)
	for _, alias := range e.Aliases {
		prefix := "identity.entity.aliases." + alias.MountAccessor
		add(prefix, alias.named)
		if alias.MountType == "approle" { // the name is the role ID
			parameters[prefix+".name"] = parameter{value: alias.Name, private: true}
		}
		for key, value := range alias.CustomMetadata {
			parameters[prefix+".custom_metadata."+key] = parameter{value: value, private: true}
		}
	}
	for _, id := range e.GroupIDs {
		group := dataOf[named](a.cached(get("identity/group/id/" + id)))
		add("identity.groups.ids."+id, group)
		add("identity.groups.names."+group.Name, group)
		policies = append(policies, group.Policies...)
	}
	return parameters, policies
}

// entities compares the capabilities of a new token for each entity. An entity needs no token or credential for this:
// a token role can issue a token for any entity that has an alias in the token auth method.
func (a *accessRecorder) entities() {
	if len(a.known) == 0 {
		return
	}
	usable := false
	a.record(probe{area: Capabilities, subject: "the tokens of entities", run: func(s *session) {
		role := body{"allowed_entity_aliases": []string{"*"}, "token_type": "batch", "orphan": true, "renewable": false}
		usable = s.prepare(put("auth/token/roles/"+ownName, role)).worked()
	}})
	if !usable {
		return
	}
	// The list has the names, but only a read returns the metadata.
	for _, id := range a.candidates() {
		if a.halfTime() {
			break
		}
		if e := a.entity(id); e.ID != "" && !e.Disabled {
			a.clients[id] = a.clientOf(e)
		}
	}
	chosen := sample(slices.Collect(maps.Keys(a.clients)), maxEntities, func(id string) string { return a.clients[id].class() })
	a.cover("entities", len(chosen), len(a.known))
	for _, id := range chosen {
		if a.late() {
			return
		}
		a.recordEntity(a.clients[id].entity)
	}
}

// candidates returns the IDs of the entities to read. A role may be for one small group, which a sample of all
// entities would miss.
func (a *accessRecorder) candidates() []string {
	byName := func(id string) string { return a.known[id].class() }
	ids := sample(slices.Collect(maps.Keys(a.known)), maxCandidates, byName)
	if len(ids) == len(a.known) {
		return ids
	}
	for _, group := range sample(a.list("identity/group/id"), maxGroups, func(string) string { return "" }) {
		members := dataOf[struct {
			IDs []string `json:"member_entity_ids"`
		}](a.cached(get("identity/group/id/" + group))).IDs
		ids = append(ids, sample(members, maxMembers, byName)...)
	}
	return ids
}

func (a *accessRecorder) recordEntity(e entity) {
	parameters, identityPolicies := a.identity(e)
	tokenPolicies := a.templatedLoginPolicies(e)
	all := distinct(slices.Concat(tokenPolicies, identityPolicies))
	paths := a.paths(all, parameters)
	subject := fmt.Sprintf("entity %q with %s", e.Name, describePolicies(all))
	a.record(probe{area: Capabilities, subject: subject, run: func(s *session) {
		token := a.tokenOf(s, e, tokenPolicies)
		if token != "" {
			observeCapabilities(s, "sys/capabilities", body{"token": token}, paths)
		}
	}})
}

// tokenOf issues a token for an entity. It returns "" if that fails.
func (a *accessRecorder) tokenOf(s *session, e entity, policies []string) string {
	name, tokenMount := ownName+"-"+e.ID, a.auth["token/"].Accessor
	existing := slices.IndexFunc(e.Aliases, func(alias alias) bool { return alias.MountAccessor == tokenMount })
	if existing >= 0 { // an entity can have only one alias in each auth method
		name = e.Aliases[existing].Name
	} else {
		linked := s.prepare(put("identity/entity-alias", body{"name": name, "canonical_id": e.ID, "mount_accessor": tokenMount}))
		if !linked.worked() {
			return ""
		}
	}
	create := body{"entity_alias": name, "policies": policies, "ttl": "10m"}
	return s.prepare(put("auth/token/create/"+ownName, create)).Auth.ClientToken
}

// templatedLoginPolicies returns default, and the templated policies that an entity can get from a login. The other
// policies of a login are the same for all entities.
func (a *accessRecorder) templatedLoginPolicies(e entity) []string {
	return slices.DeleteFunc(a.possibleLoginPolicies(e), func(policy string) bool {
		return policy != "default" && !slices.ContainsFunc(a.rules(policy), templateParameter.MatchString)
	})
}

// possibleLoginPolicies returns the policies of an entity's tokens, and of the roles with which it may log in.
func (a *accessRecorder) possibleLoginPolicies(e entity) []string {
	policies := slices.Clone(a.loginPolicies[e.ID])
	for _, alias := range e.Aliases {
		for _, path := range a.rolesOf(alias) {
			role := dataOf[struct {
				Policies      []string
				TokenPolicies []string `json:"token_policies"`
			}](a.cached(get(path)))
			policies = slices.Concat(policies, role.Policies, role.TokenPolicies)
		}
	}
	return distinct(append(policies, "default"))
}

// rolesOf returns the paths of the users or roles with which an alias can log in.
func (a *accessRecorder) rolesOf(alias alias) (paths []string) {
	if !strings.HasPrefix(alias.MountPath, "auth/") { // its auth method was disabled
		return nil
	}
	folder := "role/"
	switch alias.MountType {
	case "token":
		return nil
	case "userpass":
		return []string{alias.MountPath + "users/" + alias.Name}
	case "ldap", "okta":
		folder, paths = "groups/", []string{alias.MountPath + "config", alias.MountPath + "users/" + alias.Name}
	case "cert":
		folder = "certs/"
	}
	if last := cmp.Or(alias.Metadata["role"], alias.Metadata["role_name"]); last != "" {
		return append(paths, alias.MountPath+folder+last)
	}
	roles := dataOf[struct{ Keys []string }](a.cached(request{method: methodList, path: alias.MountPath + folder})).Keys
	for _, role := range roles[:min(len(roles), maxRoles)] {
		paths = append(paths, alias.MountPath+folder+role)
	}
	return paths
}
