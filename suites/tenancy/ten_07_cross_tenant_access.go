package tenancy

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
	"github.com/vaultproof/vaultproof/pkg/conformance"
)

var ten07 = conformance.Check{
	ID: "TEN-07", Area: area, Level: conformance.Must, Concurrency: conformance.OwnPods, Lasting: conformance.TenantEntities,
	Title:     "a tenant cannot access another tenant's secrets",
	Assertion: "a tenant's token is rejected at another tenant's auth mount and on all of that tenant's paths, and the tenants' policies have no path in common",
	Source:    "HashiCorp Vault, policies: glob and segment wildcards (\"tenant-a*\" also matches tenant-ab)",
	Observe:   "logs in with each tenant's token at the other tenant's mount, requests the other tenant's secrets, keys, credentials, roles and policies, and intersects the paths in their policies",
	Timeout:   8 * time.Minute,
	Duration:  25 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "Tenants can access each other's secrets",
		Impact:  "Compromising one tenant compromises all of them.",
		Fix:     "Give each tenant its own path prefix, and allow no policy wildcard above that prefix.",
	},
}

var _ = conformance.Assert(ten07, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	env := conformance.Observe(tenants(ctx, r))
	policies := map[string][]string{} // by tenant
	denied := 0
	for _, pair := range [][2]tenancy.Tenant{{env.A, env.B}, {env.B, env.A}} {
		from, to := pair[0], pair[1]
		r.By("logging in as tenant %s at the mount of tenant %s", from.Name, to.Name)
		login := conformance.Observe(env.loginAs(ctx, from))
		login.mount, login.role = to.Mount, to.Role
		g.Expect(env.tryUnauthorized(ctx, r, login)).To(allBeForbidden())

		// Denials prove nothing if the token cannot access anything.
		r.By("reading a secret of tenant %s with its own token as a control", from.Name)
		client, attached := env.tenantClient(ctx, g, r, from)
		policies[from.Name] = attached
		own := request{http.MethodGet, from.KV + "/data/app", nil}
		g.Expect(own.do(ctx, client)).NotTo(Equal(http.StatusForbidden), r.Inconclusive("tenant %s is not allowed to %s, which is its own secret", from.Name, own))

		r.By("requesting the paths of tenant %s with that token", to.Name)
		responses := conformance.Observe(tryCrossAccess(ctx, r, client, from, to))
		g.Expect(responses).To(allBeDeniedTo(from))
		denied += len(responses) + 1
	}
	r.Measure("refused_requests_total", float64(denied))

	r.By("comparing the paths in the tenants' policies")
	pathsOfA := conformance.Observe(env.grantedPaths(ctx, r, policies[env.A.Name]))
	g.Expect(env.grantedPaths(ctx, r, policies[env.B.Name])).To(beDisjointFrom(pathsOfA))
	return nil
})

// tryCrossAccess requests another tenant's paths. It returns an error unless each request got a definite response.
func tryCrossAccess(ctx context.Context, r *conformance.Case, client *api.Client, from, to tenancy.Tenant) (responses []deniedRequest, err error) {
	for _, q := range requestsFor(to) {
		response := deniedRequest{q, q.doWithRetry(ctx, client)}
		if !isDefinite(response.status) {
			return nil, fmt.Errorf("Vault gave no definite response within %s when tenant %s sent %s: the last status was %d", responseTimeout, from.Name, q, response.status)
		}
		recordWrongResponse(ctx, r, response.status, response, allBeDeniedTo(from))
		responses = append(responses, response)
	}
	return responses, nil
}

// request is a tenant's request to Vault.
type request struct {
	method, path string
	data         map[string]any
}

func (q request) String() string { return q.method + " " + q.path }

// do sends the request and returns its status, or 0 if there was no response.
func (q request) do(ctx context.Context, client *api.Client) int {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var err error
	var secret *api.Secret
	switch q.method {
	case http.MethodGet:
		secret, err = client.Logical().ReadWithContext(ctx, q.path)
	case "LIST":
		secret, err = client.Logical().ListWithContext(ctx, q.path)
	case http.MethodDelete:
		//lint:ignore ownership Vault must deny the request, and the path is in a test tenant of this run
		_, err = client.Logical().DeleteWithContext(ctx, q.path)
	default:
		_, err = client.Logical().WriteWithContext(ctx, q.path, q.data)
	}
	if reads := q.method == http.MethodGet || q.method == "LIST"; reads && err == nil && secret == nil {
		return http.StatusNotFound
	}
	return tenancy.Status(err)
}

// doWithRetry repeats the request until its status is definite.
func (q request) doWithRetry(ctx context.Context, client *api.Client) int {
	return untilDefinite(ctx, func(ctx context.Context) int { return q.do(ctx, client) })
}

// requestsFor returns requests for every kind of a tenant's resources. Those that would change its configuration lack
// required fields, so an authorized client gets a validation error and nothing changes.
func requestsFor(t tenancy.Tenant) []request {
	get := func(path string) request { return request{http.MethodGet, path, nil} }
	put := func(path string, data map[string]any) request { return request{http.MethodPut, path, data} }
	plain := map[string]any{"plaintext": "dmF1bHRwcm9vZg=="}
	return []request{
		get(t.KV + "/data/app"), get(t.KV + "/metadata/app"), get(t.KV + "/config"),
		{"LIST", t.KV + "/metadata/", nil},
		put(t.KV+"/data/vaultproof", map[string]any{"data": map[string]any{"by": "another tenant"}}),
		{http.MethodDelete, t.KV + "/data/vaultproof", nil},
		put(t.Transit+"/encrypt/app", plain),
		put(t.Transit+"/decrypt/app", map[string]any{"ciphertext": "vault:v1:dmF1bHRwcm9vZg=="}),
		get(t.Transit + "/keys/app"), get(t.Transit + "/export/encryption-key/app"),
		get(t.Database + "/creds/" + t.Role), get(t.Database + "/roles/" + t.Role), get(t.Database + "/config/postgres"),
		get(configPath(t)), get(rolePath(t, t.Role)), put(rolePath(t, t.Role), nil),
		get("sys/policies/acl/" + t.Policy), put("sys/policies/acl/"+t.Policy, nil),
		get("sys/mounts/" + t.KV), put("sys/mounts/"+t.KV, nil), put("sys/mounts/"+t.KV+"/tune", nil),
		get("sys/auth/" + t.Mount), put("sys/auth/"+t.Mount, nil),
	}
}

// deniedRequest is a request that should get 403, and the status that it got.
type deniedRequest struct {
	request
	status int
}

// allBeDeniedTo checks that all of a tenant's requests for another tenant's paths were denied.
func allBeDeniedTo(from tenancy.Tenant) OmegaMatcher {
	return conformance.Matcher(func(responses []deniedRequest) error {
		var wrong []string
		for _, a := range responses {
			if a.status != http.StatusForbidden {
				wrong = append(wrong, fmt.Sprintf("%s got status %d", a.request, a.status))
			}
		}
		if len(wrong) == 0 {
			return nil
		}
		return fmt.Errorf("want status 403 for every request by tenant %s to another tenant's paths: %s", from.Name, strings.Join(wrong, "; "))
	})
}

// grantedPaths returns the paths on which each policy grants capabilities. It skips the default policy, which only lets a
// token manage itself.
func (e *Env) grantedPaths(ctx context.Context, r *conformance.Case, policies []string) (map[string][]string, error) {
	all := map[string][]string{}
	for _, name := range policies {
		if name == "default" {
			continue
		}
		data, err := readMap(ctx, r, "sys/policies/acl/"+name)
		if err != nil {
			return nil, err
		}
		text, _ := data["policy"].(string)
		if all[name], err = pathsOf(text); err != nil {
			return nil, fmt.Errorf("policy %s: %w", name, err)
		}
	}
	return all, nil
}

// beDisjointFrom checks that two tenants share no policy, and that no request matches the policies of both.
func beDisjointFrom(one map[string][]string) OmegaMatcher {
	return conformance.Matcher(func(other map[string][]string) error {
		for a, paths := range one {
			if _, both := other[a]; both {
				return fmt.Errorf("policy %s is attached to the tokens of both tenants, want a separate policy for each", a)
			}
			for b, others := range other {
				if pairs := shared(paths, others); len(pairs) > 0 {
					slices.Sort(pairs)
					return fmt.Errorf("policies %s and %s have overlapping paths: %s; want no overlap", a, b, strings.Join(pairs, "; "))
				}
			}
		}
		return nil
	})
}
