package vaultcopy

import (
	"encoding/json"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// rehearseRoles rehearses the upgrade of a Vault with the given objects, and an entity that may use every role.
func rehearseRoles(t *testing.T, metadata fields, objects map[string]fields) *Result {
	from := vaultToUpgrade(t)
	o, root := startOriginal(t, launch{binary: from})
	write := func(path string, data fields) {
		t.Helper()
		_, err := root.Logical().Write(path, data)
		must(t, err)
	}
	write("ssh/config/ca", fields{"key_type": "ed25519"})
	write("identity/oidc/key/app", fields{"algorithm": "ES256", "allowed_client_ids": "*"})
	write("sys/policies/acl/shop", fields{"policy": `
		path "+/sign/*" { capabilities = ["update"] }
		path "identity/oidc/token/*" { capabilities = ["read"] }`})
	write("identity/entity", fields{"name": "shop", "policies": "shop", "metadata": metadata})
	for path, data := range objects {
		write(path, data)
	}
	result := exerciseBoth(t, from, &session{original: o})
	NewWithT(t).Expect(json.Marshal(result)).NotTo(ContainSubstring(privateWord))
	return result
}

func TestATemplateThatExpandsToAGlobIsProbed(t *testing.T) {
	t.Parallel()
	g := NewWithT(t)
	result := rehearseRoles(t, fields{"domain": "*." + privateWord + ".example.org"}, map[string]fields{
		"pki/roles/shop": {
			"allowed_domains": "{{identity.entity.metadata.domain}}", "allowed_domains_template": true,
			"allow_glob_domains": true, "key_type": "ec",
		},
	})
	g.Expect(result.Coverage.Roles.NotCompared).NotTo(ContainElement("pki/roles/shop"))
	if !crosses201(t, result) {
		return
	}
	g.Expect(result.Report().Answer()).To(Equal(report.No))
	g.Expect(result.New.Refused).To(ConsistOf(And(
		HaveField("Where", MatchRegexp(`^PUT /v1/pki/sign/shop .* for entity "shop"`)),
		HaveField("What", ContainSubstring("not allowed by this role")),
	)))
}

func TestARoleCountsOnlyIfAProbeUsedItsSettings(t *testing.T) {
	t.Parallel()
	const known, missing = "{{identity.entity.metadata.team}}", "{{identity.entity.metadata.site}}"
	domains := func(list string) fields {
		return fields{"allowed_domains": list, "allowed_domains_template": true, "allow_subdomains": true, "key_type": "ec"}
	}
	users := func(list string) fields {
		return fields{"key_type": "ca", "allow_user_certificates": true, "allowed_users_template": true, "allowed_users": list}
	}
	claim := func(value string) fields {
		return fields{"key": "app", "ttl": "1h", "template": `{"a": ` + value + `}`}
	}
	roles := map[string]struct {
		settings fields
		reason   string // empty if the role is compared
	}{
		"pki/roles/template":         {domains(known + ".test"), ""},
		"pki/roles/uri":              {fields{"allowed_uri_sans": "spiffe://test/*", "key_type": "ec"}, ""},
		"pki/roles/no-name":          {fields{"allowed_domains": "example.org", "key_type": "ec"}, "no probe"},
		"pki/roles/no-glob":          {fields{"allowed_domains": known, "allowed_domains_template": true, "allow_glob_domains": true}, known},
		"pki/roles/one-of-two":       {domains(known + ".test," + missing + ".test"), missing},
		"ssh/roles/template":         {users(known), ""},
		"ssh/roles/one-of-two":       {users(known + "," + missing), missing},
		"identity/oidc/role/known":   {claim(known), ""},
		"identity/oidc/role/time":    {claim("{{time.now}}"), ""},
		"identity/oidc/role/missing": {claim(missing), missing},
	}
	objects := map[string]fields{"auth/userpass/users/app": {"token_bound_cidrs": "192.0.2.0/24"}}
	for path, role := range roles {
		objects[path] = role.settings
	}
	g, result := NewWithT(t), rehearseRoles(t, fields{"team": privateWord}, objects)
	g.Expect(result.Report().Answer()).To(Equal(report.Go))
	for path, role := range roles {
		t.Run(path, func(t *testing.T) {
			g := NewWithT(t)
			if role.reason == "" {
				g.Expect(result.Coverage.Roles.NotCompared).NotTo(ContainElement(path))
				return
			}
			g.Expect(result.Coverage.Roles.NotCompared).To(ContainElement(path))
			g.Expect(result.limits()).To(ContainElement(And(ContainSubstring(path), ContainSubstring(role.reason))))
		})
	}
	g.Expect(result.limits()).To(ContainElement(And(ContainSubstring("database/"), ContainSubstring("no role"))))
	g.Expect(result.Coverage.Mounts.Reasons).To(HaveKeyWithValue("auth/userpass/", ContainSubstring("403")))
}
