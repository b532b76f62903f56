package vaultcopy

import (
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/probe/tokenreview"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/behavior"
)

type fields = map[string]any

const (
	// privateWord is in each credential and metadata value.
	privateWord = "confidential"
	staffPolicy = `
		path "ssh/+/people" { capabilities = ["update"] }
		path "ssh/sign/own-*" { capabilities = ["update"] }
		path "pki/sign/services" { capabilities = ["update"] }
		path "database/creds/*" { capabilities = ["read"] }
		path "identity/oidc/token/app" { capabilities = ["read"] }`
)

// forbiddenServer is the user's database and API server. A connection to it fails the test.
func forbiddenServer(t *testing.T) (host, port string) {
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.Config.ConnState = func(net.Conn, http.ConnState) { t.Error("a copy connected to a server of the user") }
	server.Start()
	t.Cleanup(server.Close)
	host, port, _ = net.SplitHostPort(server.Listener.Addr().String())
	return host, port
}

// addClients configures roles of every kind, a user with the given alias, and a database role for each
// connection option, which is named after it.
func addClients(t *testing.T, root *api.Client, alias string, options []string) {
	write := func(path string, data fields) *api.Secret {
		t.Helper()
		written, err := root.Logical().Write(path, data)
		must(t, err)
		return written
	}
	methods, err := root.Sys().ListAuth()
	must(t, err)
	accessor := methods["jwt/"].Accessor
	addEntity := func(name, alias string) string {
		id, _ := write("identity/entity", fields{"name": name, "metadata": fields{"team": privateWord, "login": privateWord + alias}}).Data["id"].(string)
		write("identity/entity-alias", fields{"name": alias, "canonical_id": id, "mount_accessor": accessor})
		return id
	}
	write("sys/policies/acl/staff", fields{"policy": staffPolicy})
	members := []string{addEntity("alice", "alice@example.org"), addEntity("bob", alias)}
	write("identity/group", fields{"name": "staff", "policies": "staff", "member_entity_ids": members})
	addEntity("guest", "guest+1@example.org") // it may not use the roles, so its name breaks nothing

	write("ssh/config/ca", fields{"key_type": "ed25519"})
	for name, users := range map[string]string{
		"people": "{{identity.entity.aliases." + accessor + ".name}}", "own-login": "deploy,{{identity.entity.metadata.login}}",
		"unused": "deploy,{{identity.entity.name}}",
	} {
		write("ssh/roles/"+name, fields{"key_type": "ca", "allow_user_certificates": true, "allowed_users_template": true, "allowed_users": users})
	}
	write("ssh/roles/own-default", fields{
		"key_type": "ca", "allow_user_certificates": true, "allowed_users": "*",
		"default_user": "{{identity.entity.name}}", "default_user_template": true,
	})
	write("ssh/roles/hosts", fields{"key_type": "ca", "allow_host_certificates": true, "allowed_domains": "test", "allow_subdomains": true})
	write("ssh/roles/otp", fields{"key_type": "otp", "default_user": "deploy", "cidr_list": "192.0.2.0/24"})
	write("pki/roles/services", fields{
		"allowed_domains": "{{identity.entity.metadata.team}}.test", "allowed_domains_template": true, "allow_subdomains": true,
		"allowed_uri_sans": "spiffe://test/{{identity.entity.name}}", "allowed_uri_sans_template": true,
	})
	write("identity/oidc/key/app", fields{"algorithm": "ES256", "allowed_client_ids": "*"})
	write("identity/oidc/role/app", fields{"key": "app", "ttl": "1h", "template": `{"team": {{identity.entity.metadata.team}}}`})

	host, port := forbiddenServer(t)
	connections := map[string]string{
		"keywords": "host=" + host + " port=" + port + " user=vault password=" + privateWord + " application_name='the shop'",
	}
	for _, option := range options {
		name, _, _ := strings.Cut(option, "=")
		connections[name] = "postgresql://{{username}}:{{password}}@" + host + ":" + port + "/shop?sslmode=require&port=" + port + "&" + option
	}
	for name, url := range connections {
		write("database/config/"+name, fields{
			"plugin_name": "postgresql-database-plugin", "allowed_roles": name, "connection_url": url,
			"username": "vault", "password": privateWord, "verify_connection": false,
		})
		write("database/roles/"+name, fields{"db_name": name, "default_ttl": "1h", "creation_statements": "SELECT own_function()"})
	}
	write("database/roles/keywords", fields{"revocation_statements": "SELECT own_function()", "renew_statements": "SELECT own_function()"})

	public, err := x509.MarshalPKIXPublicKey(make(ed25519.PublicKey, ed25519.PublicKeySize))
	must(t, err)
	write("auth/jwt/config", fields{
		"bound_issuer": "ci", "jwt_supported_algs": "EdDSA",
		"jwt_validation_pubkeys": string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public})),
	})
	write("auth/jwt/role/ci", fields{
		"role_type": "jwt", "user_claim": "email", "bound_audiences": "vault", "token_policies": "app", "groups_claim": "groups",
		"bound_claims_type": "glob", "bound_claims": fields{"/project/path": []string{"shop/*"}, "groups": "dev", "email": "*@example.org"},
		"claim_mappings": fields{"ref": "branch"},
	})
	write("auth/jwt/role/browser", fields{"user_claim": "sub", "allowed_redirect_uris": "http://localhost:8250/oidc/callback"})
	write("auth/approle/role/elsewhere", fields{"secret_id_bound_cidrs": "192.0.2.0/24"})
	write("auth/kubernetes/config", fields{
		"kubernetes_host": "https://" + host + ":" + port, "use_annotations_as_alias_metadata": true, "disable_local_ca_jwt": true,
	})
	write("auth/kubernetes/role/shop", fields{"bound_service_account_names": "shop-*", "bound_service_account_namespaces": "shop", "audience": "vault"})
	write("auth/kubernetes/role/labeled", fields{
		"bound_service_account_names": "*", "bound_service_account_namespace_selector": `{"matchLabels": {"team": "shop"}}`,
	})
}

// localStandIns starts the stand-ins, and returns a function that gives them to a copy.
func localStandIns(t *testing.T) func(*raftCopy) {
	var reviewer behavior.Endpoint
	database := behavior.Endpoint{Password: privateWord}
	database.Host, database.Port = testprogram.ListenPostgreSQL(t)
	server := httptest.NewServer(tokenreview.Handler())
	t.Cleanup(server.Close)
	reviewer.Host, reviewer.Port, _ = net.SplitHostPort(server.Listener.Addr().String())
	return func(c *raftCopy) {
		c.standIn = func(_ context.Context, _ string, kind behavior.StandIn) (behavior.Endpoint, error) {
			if kind == behavior.PostgreSQL {
				return database, nil
			}
			return reviewer, nil
		}
	}
}

func rehearseClients(t *testing.T, from, alias string, standIns func(*raftCopy), options ...string) *Result {
	o, root := startOriginal(t, launch{binary: from})
	addClients(t, root, alias, options)
	result := exerciseBoth(t, from, &session{original: o}, standIns)
	NewWithT(t).Expect(json.Marshal(result)).NotTo(MatchRegexp(privateWord + `|eyJ|hv[sb]\.`))
	return result
}

// A rehearsal does not read the list of known changes.
func TestRequestsOfClientsFindUnlistedChanges(t *testing.T) {
	t.Parallel()
	g := NewWithT(t)
	result := rehearseClients(t, vaultToUpgrade(t), "bob+admin@example.org", localStandIns(t),
		"statement_cache_mode=describe", "statement_cache_capacity=0", "prefer_simple_protocol=true")
	if !crosses201(t, result) {
		return
	}
	hit := func(where, what string) OmegaMatcher {
		return And(HaveField("Where", MatchRegexp(where)), HaveField("What", ContainSubstring(what)))
	}
	g.Expect(result.Report().Answer()).To(Equal(report.No))
	g.Expect(result.New.Refused).To(ConsistOf(
		hit(`^PUT /v1/ssh/sign/people .* for entity "bob"`, "400"),
		hit(`^PUT /v1/ssh/sign/own-login .* for entity "bob"`, "400"),
		hit(`^GET /v1/database/creds/statement_cache_mode$`, "unrecognized configuration parameter"),
		hit(`^GET /v1/database/creds/prefer_simple_protocol$`, "unrecognized configuration parameter"),
		hit(`^PUT /v1/sys/leases/revoke .*statement_cache_capacity\)$`, "statement cache"),
	))
	g.Expect(result.Changed).To(ContainElement(hit("16 KB of cookies", "431")))
	g.Expect(result.Unread).NotTo(ContainElement(HaveField("Why", ContainSubstring("the new version"))))
}

func TestHealthyClientsAreComparedWithoutAFinding(t *testing.T) {
	t.Parallel()
	for name, from := range map[string]string{"an upgrade": vaultToUpgrade(t), "the same version": *newVault} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := NewWithT(t)
			result := rehearseClients(t, from, "bob@example.org", localStandIns(t), "connect_timeout=30")
			g.Expect(result.Report().Answer()).To(Equal(report.Go))
			g.Expect(result.Coverage.Mounts.NotCompared).To(ConsistOf("transit/", "auth/approle/"))
			g.Expect(result.Coverage.Roles.NotCompared).To(ConsistOf("ssh/roles/unused", "auth/approle/role/elsewhere"))
			// Two roles, as the administrator and an entity: creation, renewal and revocation.
			g.Expect(result.Compared).To(HaveKeyWithValue(string(behavior.Database), 12))
			if result.From == result.To {
				g.Expect(result.Changed).To(BeEmpty())
			}
		})
	}
}

func TestAFailedStandInIsNotAFinding(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(tokenreview.Handler())
	defer server.Close()
	host, port, _ := net.SplitHostPort(server.Listener.Addr().String())
	verifications := 0
	standIn := func(_ context.Context, _ string, kind behavior.StandIn) (behavior.Endpoint, error) {
		if kind == behavior.PostgreSQL {
			return behavior.Endpoint{}, errors.New("no image")
		}
		verifications++
		if verifications == 2 { // just after the second copy has reached it
			server.Close()
		}
		if verifications > 2 {
			return behavior.Endpoint{}, errors.New("evicted")
		}
		return behavior.Endpoint{Host: host, Port: port}, nil
	}
	result := rehearseClients(t, *newVault, "bob@example.org", func(c *raftCopy) { c.standIn = standIn })
	g := NewWithT(t)
	g.Expect(result.Report().Answer()).To(Equal(report.Go))
	g.Expect(result.Coverage.Mounts.NotCompared).To(ContainElements("database/", "auth/kubernetes/"))
	g.Expect(result.Unread).To(ContainElements(HaveField("Why", HaveSuffix("no image")), HaveField("Why", HaveSuffix("evicted"))))
}
