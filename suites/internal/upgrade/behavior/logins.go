package behavior

import (
	"crypto/rand"
	"fmt"
)

// maxAppRoles limits the roles of each AppRole auth method that log in.
const maxAppRoles = 5

// logins logs in to the auth methods that need no other system and for which Vault can issue a credential.
func (r *recorder) logins() {
	others := r.recordMounts("auth methods", dataOf[mounts](r.inspect(get("sys/auth"))), map[string]func(string){
		"approle": r.appRole, "userpass": r.userpass,
	})
	if others != "" {
		r.omit("logins to "+others, "they require another system or a client's credential")
	}
}

func (r *recorder) appRole(mount string) {
	for _, name := range r.sampleOf("AppRole roles", r.list("auth/"+mount+"role"), maxAppRoles) {
		role := "auth/" + mount + "role/" + name
		needsSecretID := dataOf[struct {
			Bind bool `json:"bind_secret_id"`
		}](r.inspect(get(role))).Bind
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
	}
}

// userpass logs in as a new user. A new password for an existing one would break the user's own test of the copy.
func (r *recorder) userpass(mount string) {
	password := body{"password": rand.Text()}
	r.record(probe{area: Logins, run: func(s *session) {
		if created := s.prepare(put("auth/"+mount+"users/"+ownName, password)); created.worked() {
			observeLogin(s, put("auth/"+mount+"login/"+ownName, password))
		}
	}})
}

func observeLogin(s *session, login request) {
	got, o := s.observe(login)
	o.requireSame(got.Auth.ClientToken != "") // a login that requires MFA succeeds without a token
	o.grants = map[string][]string{"policies": got.Auth.Policies}
	o.details = map[string]string{
		"lease_duration": fmt.Sprint(got.Auth.LeaseDuration), "renewable": fmt.Sprint(got.Auth.Renewable),
	}
}
