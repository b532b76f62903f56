package isolation

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/deploy/audit"
	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess/assesstest"
)

func allow(path string, capabilities ...string) string {
	return fmt.Sprintf("path %q { capabilities = [\"%s\"] }\n", path, strings.Join(capabilities, `", "`))
}

var allCapabilities = []string{"create", "read", "update", "delete", "list", "sudo"}

var testPolicies = map[string]string{
	"admin":       allow("*", allCapabilities...),
	"json":        `{"path": {"sys/*": {"capabilities": ["create", "update"]}}}`,
	"legacy":      `path "/*" { policy = "sudo" }`,
	"app":         allow("secret/*", allCapabilities...) + allow("auth/token/create", "update") + allow("sys/policies/acl/team-*", "update"),
	"reader":      allow("*", "read", "list"),
	"deny-all":    allow("*", "deny"),
	"deny-system": allow("sys/*", "deny") + allow("auth/*", "deny") + allow("identity/*", "deny"),
	"deny-sys":    allow("sys/*", "deny"),
	"self":        allow("sys/policies/acl/self", "update"),
	"tokens":      allow("auth/token/create", "update", "sudo"),
	"roles":       allow("auth/+/role/*", "create", "update"),
	"shadowed":    allow("sys/+/acl/*", "update") + allow("sys/policies/*", "read"),
	"segments":    allow("+/+/acl/*", "update") + allow("+/policies/+/*", "deny") + allow("identity/+", "read") + allow("identity/*", "list"),
	"identity":    allow("identity/group", "update"),
	"constrained": `path "auth/kubernetes/role/*" {` + "\ncapabilities = [\"create\"]\nallowed_parameters = { token_policies = [\"app\"] }\n}",
}

func TestOpenRolesWithARealVault(t *testing.T) {
	v := testvault.Start(t)
	root := v.Root()
	write := func(path string, data map[string]any) *api.Secret {
		t.Helper()
		secret, err := root.Logical().Write(path, data)
		testutil.Must(t, err)
		return secret
	}
	for name, text := range testPolicies {
		testutil.Must(t, root.Sys().PutPolicy(name, text))
	}
	for _, method := range []string{"kubernetes", "jwt", "approle", "cert", "userpass"} {
		testutil.Must(t, root.Sys().EnableAuthWithOptions(method, &api.EnableAuthOptions{Type: method}))
	}
	ca, err := issuer.NewCA("clients", time.Hour)
	testutil.Must(t, err)
	read := func(c *api.Client) accessSettings {
		settings := readAccessSettings(t.Context(), c, rand.New(rand.NewPCG(1, 1)))
		if c == root {
			testutil.Must(t, errors.Join(settings.failed...))
		}
		return settings
	}
	type data = map[string]any
	accounts := func(names, namespaces, policies string) data {
		return data{"bound_service_account_names": names, "bound_service_account_namespaces": namespaces, "token_policies": policies}
	}
	with := func(base data, more data) data { maps.Copy(base, more); return base }
	jwt := func(more data) data {
		return with(data{"role_type": "jwt", "user_claim": "sub", "bound_audiences": "vault", "token_policies": "admin"}, more)
	}
	certificate := func(more data) data {
		return with(data{"certificate": string(ca.PEM()), "token_policies": "admin"}, more)
	}
	const k8s = "auth/kubernetes/role/r"

	for name, c := range map[string]struct {
		path        string
		role        data
		fails, warn string
	}{
		"sudo on *":            {k8s, accounts("*", "*", "app,Admin"), `role auth/kubernetes/role/r accepts any service account in any namespace, and its policy admin lets the client write any policy`, ""},
		"a policy in JSON":     {k8s, accounts("*", "*", "json"), "policy json", ""},
		"a legacy policy":      {k8s, accounts("*", "*", "legacy"), "policy legacy", ""},
		"its own policy":       {k8s, accounts("*", "*", "self"), "rewrite its own policy self", ""},
		"tokens":               {k8s, accounts("*", "*", "tokens"), "create tokens with any policy", ""},
		"roles":                {k8s, accounts("*", "*", "roles"), "add any policy to its own role", ""},
		"identity":             {k8s, accounts("*", "*", "identity"), "its own identity", ""},
		"an incomplete deny":   {k8s, accounts("*", "*", "admin,deny-sys"), "create tokens with any policy", ""},
		"a complete deny":      {k8s, accounts("*", "*", "admin,deny-system"), "", "write to every secrets engine"},
		"a deny on *":          {k8s, accounts("*", "*", "admin,deny-all"), "", ""},
		"a more specific path": {k8s, accounts("*", "*", "shadowed"), "", ""},
		"an ordinary policy":   {k8s, accounts("*", "*", "app,missing"), "", ""},
		"read on *":            {k8s, accounts("*", "*", "reader"), "", "read every secrets engine"},
		"constraints":          {k8s, accounts("*", "*", "constrained"), "", "parameter constraints"},
		"a specific account":   {k8s, accounts("operator", "vault", "admin"), "", ""},
		"one namespace":        {k8s, accounts("*", "ci", "admin"), "", "the service accounts * in the namespaces ci"},
		"one network":          {k8s, with(accounts("*", "*", "admin"), data{"token_bound_cidrs": "10.1.0.0/24"}), "", "from 10.1.0.0/24"},

		"any JWT":         {"auth/jwt/role/r", jwt(nil), "any JWT of the issuer", ""},
		"any claim":       {"auth/jwt/role/r", jwt(data{"bound_claims_type": "glob", "bound_claims": data{"sub": "*"}}), "any JWT of the issuer", ""},
		"a glob":          {"auth/jwt/role/r", jwt(data{"bound_claims_type": "glob", "bound_claims": data{"sub": []string{"repo:a/*"}}}), "", "bound claim sub"},
		"a literal *":     {"auth/jwt/role/r", jwt(data{"bound_claims": data{"sub": "*"}}), "", ""},
		"a subject":       {"auth/jwt/role/r", jwt(data{"bound_subject": "ci"}), "", ""},
		"any OIDC user":   {"auth/jwt/role/r", jwt(data{"role_type": "oidc", "allowed_redirect_uris": "http://localhost/cb"}), "", "OIDC provider"},
		"no secret ID":    {"auth/approle/role/r", data{"bind_secret_id": false, "secret_id_bound_cidrs": "0.0.0.0/0", "token_policies": "admin"}, "bind_secret_id=false", ""},
		"only a CIDR":     {"auth/approle/role/r", data{"bind_secret_id": false, "secret_id_bound_cidrs": "10.0.0.1/32", "token_policies": "admin"}, "", "from 10.0.0.1/32"},
		"a secret ID":     {"auth/approle/role/r", data{"token_policies": "admin"}, "", ""},
		"any common name": {"auth/cert/certs/r", certificate(data{"allowed_common_names": "*"}), "any certificate of its CA", ""},
		"only a CA":       {"auth/cert/certs/r", certificate(nil), "", "no allowed names"},
		"a common name":   {"auth/cert/certs/r", certificate(data{"allowed_common_names": "ann"}), "", ""},
	} {
		write(c.path, c.role)
		got := read(root).evaluate("")
		wantOne(t, name+": failures", assesstest.Defects(got), c.fails)
		wantOne(t, name+": warnings", got.Warnings, c.warn)
		_, err := root.Logical().Delete(c.path)
		testutil.Must(t, err)
	}

	t.Run("the evaluation agrees with Vault", func(t *testing.T) {
		names := slices.Sorted(maps.Keys(testPolicies))
		for i, name := range names {
			for _, policies := range [][]string{{name}, {name, "admin"}, {name, names[(i+1)%len(names)]}} {
				var rules []aclRule
				for _, policy := range policies {
					parsed, err := parseACL(policy, testPolicies[policy])
					testutil.Must(t, err)
					rules = append(rules, parsed...)
				}
				var paths []string
				for _, e := range escalations(openRole{path: k8s, policies: policies}, []string{"auth/jwt/role"}) {
					paths = append(paths, strings.ReplaceAll(e.path, anyName, "new"))
				}
				token := write("auth/token/create", data{"policies": policies, "no_default_policy": true}).Auth.ClientToken
				actual := write("sys/capabilities", data{"token": token, "paths": paths}).Data
				for _, path := range paths {
					for _, capability := range allCapabilities {
						if _, got := newACL(rules).grant(path, capability); got != slices.Contains(actual[path].([]any), any(capability)) {
							t.Errorf("policies %v: %s on %s is %t, but Vault reports %v", policies, capability, path, got, actual[path])
						}
					}
				}
			}
		}
	})

	t.Run("Vault refuses logins with the root policy", func(t *testing.T) {
		write("auth/approle/role/r", data{"bind_secret_id": false, "token_bound_cidrs": "0.0.0.0/0", "role_id": "id", "token_policies": "root"})
		if _, err := v.Client("").Logical().Write("auth/approle/login", data{"role_id": "id"}); err == nil || !strings.Contains(err.Error(), "root") {
			t.Errorf("got %v, want a refused login", err)
		}
		warnings := read(root).evaluate("").Warnings
		wantOne(t, "warnings", warnings, "has the root policy")
		_, err := root.Logical().Delete("auth/approle/role/r")
		testutil.Must(t, err)
	})

	t.Run("an unreadable policy proves nothing", func(t *testing.T) {
		write(k8s, accounts("*", "*", "admin,deny-all"))
		testutil.Must(t, root.Sys().PutPolicy("limited", allow("*", "read", "list")+allow("sys/policies/acl/deny-all", "deny")+allow("auth/cert/*", "deny")))
		settings := read(v.Client(write("auth/token/create", data{"policies": []string{"limited"}}).Auth.ClientToken))
		got := settings.evaluate("")
		wantOne(t, "failures", assesstest.Defects(got), "")
		wantOne(t, "warnings", got.Warnings, "could not be read: deny-all")
		if failed := fmt.Sprint(settings.failed); !strings.Contains(failed, "auth/cert/certs") || !strings.Contains(failed, "acl/deny-all") {
			t.Errorf("got the failed requests %s, want the list of certificates and the policy", failed)
		}
	})

	t.Run("the audit policy finds an open role, and the default policy finds a gap", func(t *testing.T) {
		write(k8s, accounts("*", "*", "admin"))
		testutil.Must(t, root.Sys().PutPolicy("audit", audit.Policy))
		for policy, want := range map[string]struct{ defects, gaps int }{"audit": {defects: 1}, "default": {gaps: 1}} {
			token := write("auth/token/create", data{"policies": []string{policy}}).Auth.ClientToken
			if got, _ := searchOpenRoles(t.Context(), v.Client(token), rand.New(rand.NewPCG(1, 1)), true); len(got.Defects) != want.defects || len(got.Gaps) < want.gaps || want.gaps == 0 && len(got.Gaps) > 0 {
				t.Errorf("policy %s: got %+v, want %+v", policy, got, want)
			}
		}
	})

	t.Run("the policy is compared with the mounts", func(t *testing.T) {
		testutil.Must(t, root.Sys().Mount("secret", &api.MountInput{Type: "kv"}))
		write(k8s, accounts("*", "*", "app"))
		wantOne(t, "warnings", read(root).evaluate("").Warnings, "read every secret in secret/")
	})

	t.Run("the default policy counts", func(t *testing.T) {
		testutil.Must(t, root.Sys().PutPolicy("default", testPolicies["admin"]))
		for omitted, want := range map[bool]string{false: "policy default", true: ""} {
			write(k8s, with(accounts("*", "*", "app"), data{"token_no_default_policy": omitted}))
			failures := assesstest.Defects(read(root).evaluate(""))
			wantOne(t, fmt.Sprint("token_no_default_policy=", omitted), failures, want)
		}
	})
}

func TestOpenRolesAreComparedWithTheMounts(t *testing.T) {
	mounts := map[string]*api.MountOutput{
		"secret/": {Type: "kv", Options: map[string]string{"version": "2"}}, "team/old/": {Type: "kv"},
		"db/": {Type: "database"}, "pki/": {Type: "pki"}, "cubbyhole/": {Type: "cubbyhole"},
	}
	for name, c := range map[string]struct {
		policy string
		anyone bool
		want   string
	}{
		"an entire KV engine":     {allow("secret/*", allCapabilities...), true, "read every secret in secret/"},
		"its data":                {allow("+/data/*", "read"), true, "read every secret in secret/"},
		"version 1":               {allow("team/*", "update"), true, "write to every path in team/old/"},
		"all credentials":         {allow("db/creds/+", "read"), true, "read every secret in db/"},
		"a directory":             {allow("secret/data/public/*", "read"), true, ""},
		"only metadata":           {allow("secret/metadata/*", "read", "list"), true, ""},
		"denied data":             {allow("secret/*", "read") + allow("secret/data/*", "deny"), true, ""},
		"no secrets":              {allow("cubbyhole/*", allCapabilities...) + allow("pki/*", "read"), true, ""},
		"a team's own engine":     {allow("secret/*", "read") + allow("db/*", "read"), false, ""},
		"a team with all engines": {allow("secret/*", "read") + allow("team/*", "read"), false, "read every secret in secret/"},
	} {
		rules, err := parseACL("p", c.policy)
		testutil.Must(t, err)
		role := openRole{path: "auth/kubernetes/role/r", accepts: "any client", anyone: c.anyone, policies: []string{"p"}}
		got := accessSettings{open: []openRole{role}, policies: map[string][]aclRule{"p": rules}, mounts: mounts}.evaluate("")
		wantOne(t, name, got.Warnings, c.want)
	}
}
