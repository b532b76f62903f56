package behavior

import (
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
)

// maxUsers limits the existing aliases that log in with each role, and the users of each userpass mount.
const maxUsers = 3

// logins logs in to the auth methods for which Vault or our issuer can create a credential.
func (a *accessRecorder) logins() {
	a.recordMounts("auth methods", "auth/", a.auth, map[string]func(string){
		"approle": a.appRole, "userpass": a.userpass, "jwt": a.jwt, "oidc": a.jwt, "kubernetes": a.kubernetes,
	})
}

// user is an entity with one of its aliases. Its zero value is a client that has never logged in.
type user struct {
	entity entity
	alias  alias
}

func (u user) describe(role string) string {
	if u.entity.ID == "" {
		return fmt.Sprintf("role %q", role)
	}
	return fmt.Sprintf("role %q and entity %q", role, u.entity.Name)
}

// usersOf returns a sample of the eligible users of an auth method, or else a new one.
func (a *accessRecorder) usersOf(mount string, eligible func(alias) bool) (users []user) {
	found := map[string]user{}
	for id, c := range a.clients {
		for _, known := range c.Aliases {
			if known.MountAccessor == a.auth[mount].Accessor && eligible(known) {
				found[id] = user{c.entity, known}
			}
		}
	}
	if len(found) == 0 {
		return []user{{}}
	}
	for _, id := range sample(slices.Collect(maps.Keys(found)), maxUsers, func(id string) string { return found[id].entity.class() }) {
		users = append(users, found[id])
	}
	return users
}

func (r *recorder) appRole(mount string) {
	r.eachRole("AppRole roles", "auth/"+mount+"role/", func(name string, stored response) {
		role := "auth/" + mount + "role/" + name
		needsSecretID := dataOf[struct {
			Bind bool `json:"bind_secret_id"`
		}](stored).Bind
		r.record(probe{area: Logins, subject: fmt.Sprintf("role %q", name), run: func(s *session) {
			got, _ := s.observeFields(get(role + "/role-id"))
			credential := body{"role_id": dataOf[body](got)["role_id"]}
			if got.worked() && needsSecretID {
				got, _ = s.observeFields(put(role+"/secret-id", body{}))
				credential["secret_id"] = dataOf[body](got)["secret_id"]
			}
			if got.worked() {
				observeLogin(s, put("auth/"+mount+"login", credential))
			}
		}})
	})
}

// userpass logs in as existing users with a new password, so that their policies and restrictions apply.
func (r *recorder) userpass(mount string) {
	path, password := "auth/"+mount, body{"password": rand.Text()}
	for _, name := range r.sampleOf("userpass users", r.list(path+"users"), maxUsers) {
		r.record(probe{area: Logins, run: func(s *session) {
			reset := s.prepare(put(path+"users/"+name+"/password", password))
			if reset.worked() {
				observeLogin(s, put(path+"login/"+name, password))
			}
		}})
	}
}

func observeLogin(s *session, login request) {
	got, o := s.observe(login)
	o.requireSame(got.Auth.ClientToken != "") // a login that requires MFA succeeds without a token
	o.grants = map[string][]string{"policies": got.Auth.Policies}
	o.fields = slices.Sorted(maps.Keys(got.Auth.Metadata))
	o.details = map[string]string{
		"lease_duration": fmt.Sprint(got.Auth.LeaseDuration), "renewable": fmt.Sprint(got.Auth.Renewable),
	}
}
