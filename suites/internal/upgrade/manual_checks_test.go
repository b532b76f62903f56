package upgrade

import (
	"slices"
	"testing"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// These changes depend on state that the check cannot read, so they must never block an upgrade.
func TestManualChecksAreListedOnlyWhereTheyMayApply(t *testing.T) {
	config := func(text string) *facts { return &facts{config: map[string]string{"vault/vault.hcl": text}} }
	rule := func(path string) *facts {
		return &facts{policies: map[string]string{"ci": `path "` + path + `" { capabilities = ["deny"] }`}}
	}
	audit := func(options map[string]string) *facts {
		return &facts{audit: map[string]*api.Audit{"socket/": {Type: "socket", Options: options}}}
	}
	for name, c := range map[string]struct {
		id     string
		facts  *facts
		listed bool
	}{
		"Azure managed identity":  {"postgresql-azure-identity", config(`storage "postgresql" { auth_mode = "azure_msi" }`), true},
		"Azure in HA storage":     {"postgresql-azure-identity", config(`ha_storage "postgresql" { auth_mode = "azure" }`), true},
		"AWS IAM":                 {"postgresql-azure-identity", config(`storage "postgresql" { auth_mode = "aws_iam" }`), false},
		"joins by hand":           {"join-refuses-auto-join", config(`storage "raft" {}`), true},
		"retries by hand":         {"join-retry-canceled", config(`storage "raft" {}`), true},
		"retry_join":              {"join-refuses-auto-join", config(`storage "raft" { retry_join { auto_join = "provider=k8s" } }`), false},
		"no Raft to join":         {"join-retry-canceled", config(`storage "consul" {}`), false},
		"plugin directory":        {"plugins-outside-directory", config(`plugin_directory = "/plugins"`), true},
		"no plugin directory":     {"plugins-outside-directory", config(`ui = true`), false},
		"uppercase role":          {"lowercase-names", rule("auth/approle/role/MyRole"), true},
		"uppercase policy":        {"lowercase-names", rule("team/sys/policies/acl/Admin"), true},
		"lowercase role":          {"lowercase-names", rule("auth/approle/role/ci"), false},
		"uppercase secret":        {"lowercase-names", rule("secret/data/MyApp"), false},
		"dotted policy name":      {"dotted-policy-names", &facts{policies: map[string]string{"../admin": ""}}, true},
		"dot in a policy name":    {"dotted-policy-names", &facts{policies: map[string]string{"team/v1..2": ""}}, false},
		"exact denial":            {"denied-trailing-slash", rule("sys/mounts/kv"), true},
		"denial with a glob":      {"denied-trailing-slash", rule("sys/mounts/kv*"), false},
		"uppercase user":          {"lowercase-users-and-groups", rule("auth/ldap/users/Ann"), true},
		"socket with a prefix":    {"strict-audit-prefix", audit(map[string]string{"prefix": "vault"}), true},
		"socket without a prefix": {"strict-audit-prefix", audit(nil), false},
		"Enterprise":              {"strict-scim", &facts{version: "2.0.4+ent"}, true},
		"Community":               {"strict-scim", &facts{version: "2.0.4"}, false},
	} {
		r := judged(t, c.facts, "2.0.4", "2.2.2")
		listed := slices.ContainsFunc(r.ByHand, func(m ManualCheck) bool { return m.ID == c.id })
		if listed != c.listed {
			t.Errorf("%s: %s is a manual check: %t, want %t", name, c.id, listed, c.listed)
		}
		if slices.Contains(blockers(r), c.id) {
			t.Errorf("%s: %s blocks the upgrade", name, c.id)
		}
	}
}

func TestADeniedFolderBelowAListableOneIsAManualCheck(t *testing.T) {
	for _, c := range []struct {
		listed, denied string
		want           report.Status
	}{
		{"kv/*", "kv/private/*", report.Skipped},
		{"*", "kv/private/+", report.Skipped},
		{"+/metadata/+", "kv/metadata/private/*", report.Skipped},
		{"kv/{{identity.entity.name}}/*", "kv/ci/private/*", report.Skipped},
		{"kv/*", "kv/private*", report.Passed},
		{"kv/*", "other/private/*", report.Passed},
		{"kv/private/*", "kv/private/*", report.Passed},
	} {
		found := &facts{policies: map[string]string{
			"a": `path "` + c.listed + `" { capabilities = ["list"] }`, "b": `path "` + c.denied + `" { capabilities = ["deny"] }`,
		}}
		if got := statusOf(judged(t, found, "2.0.2", "2.0.3"), "denied-folder-listing"); got != c.want {
			t.Errorf("list on %s and deny on %s: got %q, want %q", c.listed, c.denied, got, c.want)
		}
	}
}
