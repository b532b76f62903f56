package behavior

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
)

// The test changes one Vault between the two runs, in place of a new version.
func TestChangesOfARealVaultAreFound(t *testing.T) {
	g, root := NewWithT(t), testvault.Start(t).Root()
	write := func(path string, data body) (written *api.Secret) {
		t.Helper()
		testutil.Retry(t, path, func() (err error) { // a new kv engine upgrades itself first
			written, err = root.Logical().Write(path, data)
			return err
		})
		return written
	}
	for _, engine := range []string{"kv", "kv-v2", "transit", "pki", "totp", "database"} {
		write("sys/mounts/"+engine, body{"type": engine})
	}
	for _, method := range []string{"approle", "userpass", "ldap"} {
		write("sys/auth/"+method, body{"type": method})
	}
	write("kv/a folder/app", body{"secret-name": "secret-value"})
	write("kv-v2/data/app", body{"data": body{"secret-name": "secret-value"}})
	write("kv-v2/metadata/temporary", body{"delete_version_after": "1h"})
	write("kv-v2/data/temporary", body{"data": body{"a": "b"}})
	write("transit/keys/app", body{"derived": true})
	write("transit/keys/rotating", body{"auto_rotate_period": "1h"})
	write("totp/keys/app", body{"generate": true, "issuer": "test", "account_name": "app"})
	write("pki/root/generate/internal", body{"common_name": "test", "key_type": "ec", "ttl": "48h"})
	write("pki/roles/app", body{"allowed_domains": "example.org", "allow_subdomains": true, "key_type": "ec"})
	write("sys/policies/acl/team", body{"policy": `
		path "kv/+/{{identity.groups.names.apps.metadata.folder}}/*" { capabilities = ["read"] }`})
	write("sys/policies/acl/app", body{"policy": `path "kv/app" { capabilities = ["read"] }`})
	write("auth/approle/role/app", body{"token_policies": "app"})
	write("auth/userpass/users/ann", body{"password": "secret-value", "token_policies": "app"})
	entity := write("identity/entity", body{"name": "ci"}).Data["id"]
	write("identity/group", body{"name": "apps", "policies": "team", "member_entity_ids": entity, "metadata": body{"folder": "secret-folder"}})
	lasting := write("auth/token/create-orphan", body{"policies": []string{"app"}, "ttl": "10h"}).Auth
	expiring := write("auth/token/create", body{"policies": []string{"team"}, "ttl": "10h"}).Auth

	baseline, err := Record(t.Context(), root, nil, time.Hour)
	testutil.Must(t, err)
	same, err := baseline.Compare(t.Context(), root, nil)
	testutil.Must(t, err)
	g.Expect(same.Broken).To(BeEmpty())
	g.Expect(same.Changed).To(BeEmpty())
	g.Expect(same.Omitted).NotTo(ContainElement(HaveField("Blocks", true)))
	g.Expect(same.Coverage.Mounts.NotCompared).To(ConsistOf("database/", "auth/ldap/"))
	g.Expect(same.Coverage.Mounts.Reasons).To(HaveKeyWithValue("database/", nothingToProbe))
	g.Expect(same.Coverage.Mounts.Reasons).To(HaveKeyWithValue("auth/ldap/", ContainSubstring("type ldap")))
	for _, area := range []Area{Capabilities, Renewals, Logins, KV, Transit, PKI, TOTP} {
		g.Expect(same.Compared).To(HaveKey(area))
	}

	alone := baseline.Result()
	g.Expect(alone.Broken).To(BeEmpty())
	g.Expect(alone.Compared).To(Equal(same.Compared))
	g.Expect(alone.Coverage).To(Equal(same.Coverage))

	// These also happen by themselves, and are not differences.
	write("auth/token/revoke-accessor", body{"accessor": expiring.Accessor})
	write("kv-v2/delete/temporary", body{"versions": []int{1}})
	write("transit/keys/rotating/rotate", nil)
	// This is a difference, but every request still works.
	write("sys/policies/acl/app", body{"policy": `path "kv/app" { capabilities = ["read", "update"] }`})
	// These break requests.
	write("kv/a folder/app", body{"secret-name": "secret-other"})
	write("kv-v2/delete/app", body{"versions": []int{1}})
	write("transit/keys/app/rotate", nil)
	write("transit/keys/app/config", body{"min_decryption_version": 2})
	write("pki/roles/app", body{"allowed_domains": "example.com", "key_type": "ec"})
	write("identity/group/name/apps", body{"metadata": body{"folder": "b"}})
	write("auth/approle/role/app", body{"secret_id_bound_cidrs": "192.0.2.0/24"})
	write("auth/userpass/users/ann", body{"token_policies": "team"})
	write("auth/token/revoke-accessor", body{"accessor": lasting.Accessor})

	result, err := baseline.Compare(t.Context(), root, nil)
	testutil.Must(t, err)
	var requests []string
	for _, d := range result.Broken {
		requests = append(requests, d.Request)
	}
	g.Expect(requests).To(ConsistOf(
		"GET /v1/kv/a folder/app",
		"GET /v1/kv-v2/data/app",
		"PUT /v1/transit/encrypt/app (key version 1)",
		"PUT /v1/transit/decrypt/app (key version 1)",
		"PUT /v1/transit/hmac/app (key version 1)",
		"PUT /v1/pki/issue/app (common_name vaultproof-rehearsal.example.org)",
		`PUT /v1/sys/capabilities for entity "ci" with policies default, team`,
		`PUT /v1/auth/approle/login for role "app"`,
		"PUT /v1/auth/userpass/login/ann",
		"PUT /v1/sys/capabilities-accessor for a token from auth/token/ with policies app, default",
		"PUT /v1/auth/token/renew-accessor for a token from auth/token/ with policies app, default",
	))
	g.Expect(result.Changed).To(ConsistOf(HaveField("Change", "kv/app changed from [read] to [read update]")))
	for _, secret := range []string{"secret-name", "secret-value", "secret-other", "secret-folder", lasting.Accessor, root.Token()} {
		g.Expect(fmt.Sprint(result)).NotTo(ContainSubstring(secret))
	}
}

// An edit of the policy has the same effect as the upgrade to Vault 2.0.3.
func TestADeniedListingOfAFolderIsFound(t *testing.T) {
	const policy = `
		path "kv/*" { capabilities = ["list"] }
		path "kv/private/*" { capabilities = ["deny"] }`
	g, root := NewWithT(t), testvault.Start(t).Root()
	testutil.Must(t, root.Sys().PutPolicy("app", policy+` path "kv/private" { capabilities = ["list"] }`))
	baseline, err := Record(t.Context(), root, nil, time.Hour)
	testutil.Must(t, err)
	testutil.Must(t, root.Sys().PutPolicy("app", policy+` path "kv/private/" { capabilities = ["deny"] }`))
	result, err := baseline.Compare(t.Context(), root, nil)
	testutil.Must(t, err)
	g.Expect(result.Broken).To(ConsistOf(HaveField("Change", "kv/private/ changed from [list] to [deny]")))
	g.Expect(result.Broken[0].Known).To(Equal(deniedFolderListing))
}

// The policy keeps its capabilities, so only the entity's own requests show the difference.
func TestSecretsAndKeysAreUsedAsEntities(t *testing.T) {
	const policy = `
		path "transit/encrypt/app" {
			capabilities = ["update"]
			%s
		}
		path "kv/{{identity.entity.name}}" { capabilities = ["read"] }`
	g, root := NewWithT(t), testvault.Start(t).Root()
	write := func(path string, data body) {
		t.Helper()
		_, err := root.Logical().Write(path, data)
		testutil.Must(t, err)
	}
	write("sys/mounts/transit", body{"type": "transit"})
	write("sys/mounts/kv", body{"type": "kv"})
	write("transit/keys/app", nil)
	write("kv/shop", body{"password": "secret-value"})
	write("sys/policies/acl/app", body{"policy": fmt.Sprintf(policy, "")})
	write("identity/entity", body{"name": "shop", "policies": "app"})
	baseline, err := Record(t.Context(), root, nil, time.Hour)
	testutil.Must(t, err)
	g.Expect(slices.ContainsFunc(baseline.probes, func(p recordedProbe) bool {
		return p.area == KV && p.subject == `entity "shop"`
	})).To(BeTrue(), "the entity did not read its secret")

	write("sys/policies/acl/app", body{"policy": fmt.Sprintf(policy, `required_parameters = ["nonce"]`)})
	result, err := baseline.Compare(t.Context(), root, nil)
	testutil.Must(t, err)
	g.Expect(result.Broken).To(ConsistOf(HaveField("Request", `PUT /v1/transit/encrypt/app (key version 1) for entity "shop"`)))
}

// No Vault before 1.21.1 is available, so the test shows only that the probe has what later versions reject.
func TestTheProbeOfSignVerbatimRequestsACA(t *testing.T) {
	g, root := NewWithT(t), testvault.Start(t).Root()
	testutil.Must(t, root.Sys().Mount("pki", &api.MountInput{Type: "pki"}))
	_, err := root.Logical().Write("pki/root/generate/internal", body{"common_name": "test", "key_type": "ec", "ttl": "1h"})
	testutil.Must(t, err)
	baseline, err := Record(t.Context(), root, nil, time.Hour)
	testutil.Must(t, err)
	at := slices.IndexFunc(baseline.probes, func(p recordedProbe) bool { return p.area == PKI })
	g.Expect(at).NotTo(Equal(-1))
	g.Expect(baseline.probes[at].observed[0].message).To(MatchRegexp(`(?i)basic ?constraints|isCA`))
	g.Expect(baseline.probes[at].scope).To(BeZero(), "a hypothetical request compares no mount")
}

func TestAFailureIsAFindingOnlyIfVaultRejectsAClientsRequest(t *testing.T) {
	for name, c := range map[string]struct {
		before, after                    int
		setup, hypothetical              bool
		broken, changed, omitted, blocks bool
	}{
		"it works":                   {before: 200, after: 204},
		"it is rejected":             {before: 200, after: 403, broken: true},
		"it is an internal error":    {before: 200, after: 500, broken: true},
		"it starts to work":          {before: 400, after: 200, changed: true},
		"it never worked":            {before: 403, after: 400, omitted: true},
		"the old copy was busy":      {before: 429, after: 200, omitted: true},
		"the new copy is busy":       {before: 200, after: 429, omitted: true, blocks: true},
		"it times out":               {before: 200, after: 0, omitted: true, blocks: true},
		"its preparation fails":      {before: 200, after: 400, setup: true, changed: true, omitted: true, blocks: true},
		"a variant is dropped":       {before: 200, after: 0, hypothetical: true, changed: true},
		"a variant never worked":     {before: 431, after: 431, hypothetical: true},
		"no known client sends this": {before: 200, after: 400, hypothetical: true, changed: true},
	} {
		t.Run(name, func(t *testing.T) {
			compared := comparison{result: &Result{Compared: map[Area]int{}}}
			compared.addRequest(recordedProbe{hypothetical: c.hypothetical}, "GET /v1/a",
				&observation{code: c.before, setup: c.setup}, &observation{code: c.after, setup: c.setup})
			g, result := NewWithT(t), compared.finish()
			g.Expect(len(result.Broken) > 0).To(Equal(c.broken), "broken")
			g.Expect(len(result.Changed) > 0).To(Equal(c.changed), "changed")
			g.Expect(len(result.Omitted) > 0).To(Equal(c.omitted), "omitted")
			if c.changed {
				g.Expect(fmt.Sprint(result.Omitted)).NotTo(ContainSubstring("400"), "an observed failure is not an omission")
			}
			g.Expect(c.omitted && result.Omitted[0].Blocks).To(Equal(c.blocks), "blocks")
		})
	}
}

func serve(t *testing.T, handler http.HandlerFunc) *session {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	client, err := api.NewClient(&api.Config{Address: server.URL})
	testutil.Must(t, err)
	client.SetToken("the-admin-token")
	return newSession(t.Context(), client, nil)
}

func TestALeaderElectionIsNotADifference(t *testing.T) {
	var requests atomic.Int32
	s := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		if requests.Add(1) == 1 {
			w.WriteHeader(http.StatusInternalServerError)
		}
	})
	NewWithT(t).Expect(s.send(get("kv/app")).code).To(Equal(http.StatusOK))
}

func TestARedirectDoesNotLeaveTheCopy(t *testing.T) {
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the redirect was followed") }))
	defer other.Close()
	s := serve(t, func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, other.URL, http.StatusTemporaryRedirect)
	})
	NewWithT(t).Expect(s.sendOnce(get("kv/app")).definitive()).To(BeFalse())
}

func TestAnErrorDoesNotQuoteCredentials(t *testing.T) {
	s := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"errors": ["the-admin-token cannot use the-accessor"]}`, http.StatusBadRequest)
	})
	NewWithT(t).Expect(s.send(lookUp("the-accessor")).message).To(Equal("(redacted) cannot use (redacted)"))
}

func TestASampleIsRepeatableAndHasTheUnusualNames(t *testing.T) {
	names := []string{"ops+ci@example.org", "Zoë"}
	for i := range 5000 {
		names = append(names, fmt.Sprintf("user%d@example.org", i))
	}
	class := func(name string) string { return punctuation(name) }
	g, chosen := NewWithT(t), sample(names, 5, class)
	g.Expect(chosen).To(HaveLen(5))
	g.Expect(chosen).To(ContainElements(names[0], names[1]))
	g.Expect(sample(distinct(names), 5, class)).To(Equal(chosen))
}

func TestTheTimeLimitIsListed(t *testing.T) {
	s := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "//") {
			t.Error("a probe ran after the time limit")
		}
	})
	client, err := api.NewClient(&api.Config{Address: s.address})
	testutil.Must(t, err)
	baseline, err := Record(t.Context(), client, nil, -time.Second)
	testutil.Must(t, err)
	NewWithT(t).Expect(baseline.omitted).To(ContainElement(HaveField("Why", ContainSubstring("time limit"))))
}

func TestAnUnreadableSecretFailsABackup(t *testing.T) {
	resultOf := func(code int) *Result {
		read := &observation{request: get("kv/app").String(), code: code}
		return (&Baseline{probes: []recordedProbe{{area: KV, observed: []*observation{read}}}}).Result()
	}
	g := NewWithT(t)
	g.Expect(resultOf(http.StatusInternalServerError).Broken).To(ConsistOf(HaveField("Request", "GET /v1/kv/app")))
	g.Expect(resultOf(0).Omitted).To(ConsistOf(HaveField("Blocks", true)))
	deleted := resultOf(http.StatusNotFound)
	g.Expect(deleted.Broken).To(BeEmpty())
	g.Expect(deleted.Compared).To(BeEmpty())
}

func TestSecretsBelowManyFoldersAreRead(t *testing.T) {
	root := testvault.Start(t).Root()
	testutil.Must(t, root.Sys().Mount("teams", &api.MountInput{Type: "kv"}))
	for team := range 2 * maxFolders {
		_, err := root.Logical().Write(fmt.Sprintf("teams/%d/app/db", team), body{"a": "b"})
		testutil.Must(t, err)
	}
	baseline, err := Record(t.Context(), root, nil, time.Hour)
	testutil.Must(t, err)
	var requests []string
	for _, p := range baseline.probes {
		for _, o := range p.observed {
			requests = append(requests, o.request)
		}
	}
	NewWithT(t).Expect(requests).To(ContainElement(MatchRegexp(`^GET /v1/teams/\d+/app/db$`)))
}
