package behavior

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/english"
)

const (
	// maxCandidates limits the tokens and the entities that are read to select a sample.
	maxCandidates                       = 300
	maxTokens, maxEntities, maxPolicies = 50, 100, 50
	// expiryMargin allows for the duration of a request and the rounding of a TTL.
	expiryMargin = time.Minute
)

// accessRecorder records what tokens, entities and policies may do.
type accessRecorder struct {
	*recorder
	auth mounts
	// known has the name and the aliases of every entity.
	known map[string]entity
	// loginPolicies are the policies of the existing tokens of each entity.
	loginPolicies map[string][]string
	// cache has the responses to reads, because many subjects share a policy, a group or a role.
	cache       map[string]response
	parsedRules map[string][]string
	// clients are the entities that were read, by ID. It is empty if no token can be issued for them.
	clients map[string]client
	// objectUses are the requests for secrets and keys that objectsAsEntities repeats, by their description.
	objectUses map[string]roleUse
	keys       keyring
	issuer     *issuer
}

func newAccessRecorder(r *recorder) (*accessRecorder, error) {
	keys := keyring{}
	own, err := newIssuer(keys)
	if err != nil {
		return nil, fmt.Errorf("creating a signing key for logins: %w", err)
	}
	listed := r.inspect(request{method: methodList, path: "identity/entity/id"})
	return &accessRecorder{
		recorder: r, auth: dataOf[mounts](r.inspect(get("sys/auth"))),
		known: dataOf[struct {
			Info map[string]entity `json:"key_info"`
		}](listed).Info,
		loginPolicies: map[string][]string{}, cache: map[string]response{},
		parsedRules: map[string][]string{}, clients: map[string]client{}, objectUses: map[string]roleUse{},
		keys: keys, issuer: own,
	}, nil
}

// cached is inspect for a request without a body.
func (a *accessRecorder) cached(r request) response {
	got, found := a.cache[r.String()]
	if !found {
		got = a.inspect(r)
		a.cache[r.String()] = got
	}
	return got
}

// token is the result of a token lookup.
type token struct {
	Path              string
	Policies          []string
	IdentityPolicies  []string `json:"identity_policies"`
	EntityID          string   `json:"entity_id"`
	TTL               int64    // zero if it never expires
	Orphan, Renewable bool

	lookedUp time.Time
}

// localRenewal are the auth methods that renew a token without contacting another system.
var localRenewal = []string{"token", "approle", "userpass", "kubernetes", "jwt", "oidc"}

// tokens compares the capabilities of existing tokens, and renews them.
func (a *accessRecorder) tokens() {
	accessors := a.list("auth/token/accessors")
	found := map[string]token{}
	for _, accessor := range sample(accessors, maxCandidates, func(string) string { return "" }) {
		if a.halfTime() {
			break
		}
		got := a.send(lookUp(accessor))
		t := dataOf[token](got)
		t.lookedUp = time.Now()
		// A token may have expired since the list. A root token may do everything, and may exist only in this copy.
		if got.worked() && !slices.Contains(t.Policies, "root") {
			found[accessor] = t
			a.loginPolicies[t.EntityID] = append(a.loginPolicies[t.EntityID], t.Policies...)
		}
	}
	chosen := sample(slices.Collect(maps.Keys(found)), maxTokens, func(accessor string) string {
		t := found[accessor]
		return fmt.Sprint(a.auth.of(t.Path), t.Policies, t.IdentityPolicies, a.known[t.EntityID].class())
	})
	a.cover("tokens", len(chosen), len(accessors))
	var remote []string
	for _, accessor := range chosen {
		if a.late() {
			break
		}
		t := found[accessor]
		mount := a.auth.of(t.Path)
		subject := fmt.Sprintf("a token from auth/%s with %s", mount, describePolicies(t.Policies))
		var parameters map[string]parameter
		if t.EntityID != "" {
			e := a.entity(t.EntityID)
			subject += fmt.Sprintf(" and entity %q", a.known[t.EntityID].Name)
			parameters, _ = a.identity(e)
		}
		paths := a.paths(slices.Concat(t.Policies, t.IdentityPolicies), parameters)
		expired := func(s *session) bool { return t.expired(s, accessor) }
		a.record(probe{area: Capabilities, subject: subject, expired: expired, run: func(s *session) {
			observeCapabilities(s, "sys/capabilities-accessor", body{"accessor": accessor}, paths)
		}})
		switch {
		case !t.Renewable:
		case !slices.Contains(localRenewal, a.auth[mount].Type):
			remote = append(remote, "auth/"+mount)
		default:
			a.record(probe{area: Renewals, subject: subject, expired: expired, run: func(s *session) {
				got, o := s.observe(put("auth/token/renew-accessor", body{"accessor": accessor}))
				o.grants = map[string][]string{"policies": got.Auth.Policies}
			}})
		}
	}
	if len(remote) > 0 {
		a.omit("renewals of tokens from "+english.ListFirst(distinct(remote), maxListed), "they require another system")
	}
}

func lookUp(accessor string) request {
	return put("auth/token/lookup-accessor", body{"accessor": accessor})
}

// expired reports whether the token has reached the end of its TTL, or may have been revoked with its parent.
func (t token) expired(s *session, accessor string) bool {
	if t.TTL > 0 && time.Since(t.lookedUp)+expiryMargin > time.Duration(t.TTL)*time.Second {
		return true
	}
	gone := []int{http.StatusBadRequest, http.StatusForbidden, http.StatusNotFound}
	return !t.Orphan && slices.Contains(gone, s.send(lookUp(accessor)).code)
}

// policies compares the capabilities of a new token for each policy.
func (a *accessRecorder) policies() {
	unassignable := []string{"root", "response-wrapping", "control-group"}
	for _, name := range a.sampleOf("policies", without(a.list("sys/policies/acl"), unassignable), maxPolicies) {
		if a.late() {
			return
		}
		paths := a.paths([]string{name}, nil)
		if len(paths) == 0 {
			continue
		}
		a.record(probe{area: Capabilities, subject: describePolicies([]string{name}), run: func(s *session) {
			// A batch token needs no write to storage.
			create := body{"type": "batch", "ttl": "10m", "policies": []string{name}, "no_default_policy": true}
			if created := s.prepare(put("auth/token/create", create)); created.worked() {
				observeCapabilities(s, "sys/capabilities", body{"token": created.Auth.ClientToken}, paths)
			}
		}})
	}
}

func observeCapabilities(s *session, endpoint string, of body, paths []rulePath) {
	if len(paths) == 0 {
		return
	}
	var sent []string
	for _, path := range paths {
		sent = append(sent, path.sent)
	}
	of["paths"] = sent
	got, o := s.observe(put(endpoint, of))
	capabilities := dataOf[map[string][]string](got)
	o.grants, o.changedBy = map[string][]string{}, map[string]string{}
	for _, path := range paths {
		granted := capabilities[path.sent]
		switch {
		case path.folder && slices.Contains(granted, "list"):
			granted = []string{"list"}
		case path.folder:
			granted = []string{"deny"}
		}
		o.grants[path.reported], o.changedBy[path.reported] = granted, path.knownChange()
	}
}

func describePolicies(names []string) string {
	return english.Plural(len(names), "policy ", "policies ") + english.ListFirst(names, maxListed)
}

// distinct returns the sorted entries without duplicates.
func distinct(entries []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(entries)))
}
