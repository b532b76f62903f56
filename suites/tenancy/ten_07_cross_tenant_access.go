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

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/tenancy"
)

var ten07 = conformance.Check{
	ID: "TEN-07", Area: area, Level: conformance.Must, Manner: conformance.OwnPods,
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

var _ = conformance.It(ten07, conformance.Conformance, func(ctx ginkgo.SpecContext, r *conformance.Case) error {
	env, err := tenants(ctx, r)
	if err != nil {
		return err
	}
	names := map[string][]string{} // policy names by tenant
	refusals := 0
	for _, way := range []struct{ from, to tenancy.Tenant }{{env.A, env.B}, {env.B, env.A}} {
		policies, tried, err := env.tryCrossAccess(ctx, r, way.from, way.to)
		if err != nil {
			return err
		}
		names[way.from.Name] = policies
		refusals += tried
	}
	r.Measure("refused_requests_total", float64(refusals))
	one, err := env.reach(ctx, r, names[env.A.Name])
	if err != nil {
		return r.ObservationError(err)
	}
	other, err := env.reach(ctx, r, names[env.B.Name])
	if err != nil {
		return r.ObservationError(err)
	}
	return disjoint(one, other)
})

// tryCrossAccess sends one tenant's requests to another tenant's paths. It returns the policies of the first tenant's
// token and the number of denied requests.
func (e *Env) tryCrossAccess(ctx context.Context, r *conformance.Case, from, to tenancy.Tenant) (policies []string, tried int, err error) {
	token, err := e.Cluster.Token(ctx, from.Namespace, from.ServiceAccount, "", tenancy.ShortestToken)
	if err != nil {
		return nil, 0, r.ObservationError(err)
	}
	astray, err := e.tryOnce(ctx, attempt{what: "the service account of tenant " + from.Name, mount: to.Mount, role: to.Role, jwt: token})
	if err != nil {
		return nil, 0, r.ObservationError(err)
	}
	if err := requireDefinite([]outcome{astray}); err != nil {
		return nil, 0, r.ObservationError(err)
	}
	if err := refused([]outcome{astray}); err != nil {
		return nil, 0, err
	}
	home := e.loginWithRetry(ctx, attempt{what: "the service account of tenant " + from.Name, mount: from.Mount, role: from.Role, jwt: token})
	if home.auth == nil {
		return nil, 0, r.ObservationError(fmt.Errorf("tenant %s cannot log in at its own mount: %w", from.Name, home.err))
	}
	r.DeferCleanup(func(ctx context.Context) error { return e.revokeToken(ctx, home.auth) })
	client, err := e.Door.Client(home.auth.ClientToken)
	if err != nil {
		return nil, 0, r.ObservationError(err)
	}
	// Denials prove nothing if the token cannot access anything.
	if own := (request{http.MethodGet, from.KV + "/data/app", nil}); own.do(ctx, client) == http.StatusForbidden {
		return nil, 0, r.ObservationError(fmt.Errorf("tenant %s is not allowed to %s, which is its own secret", from.Name, own))
	}
	var answers []deniedRequest
	for _, each := range requestsFor(to) {
		status := untilDefinite(ctx, func(ctx context.Context) int { return each.do(ctx, client) })
		if !isDefinite(status) {
			return nil, 0, r.ObservationError(fmt.Errorf("Vault gave no definite response within %s when tenant %s sent %s: the last status was %d", responseTimeout, from.Name, each, status))
		}
		answers = append(answers, deniedRequest{each, status})
	}
	return home.auth.Policies, len(answers) + 1, allDenied(from, answers)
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
		_, err = client.Logical().DeleteWithContext(ctx, q.path)
	default:
		_, err = client.Logical().WriteWithContext(ctx, q.path, q.data)
	}
	if reads := q.method == http.MethodGet || q.method == "LIST"; reads && err == nil && secret == nil {
		return http.StatusNotFound
	}
	return tenancy.Status(err)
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

// allDenied checks that all of a tenant's requests for another tenant's paths were denied.
func allDenied(from tenancy.Tenant, answers []deniedRequest) error {
	var wrong []string
	for _, a := range answers {
		if a.status != http.StatusForbidden {
			wrong = append(wrong, fmt.Sprintf("%s got status %d", a.request, a.status))
		}
	}
	if len(wrong) == 0 {
		return nil
	}
	return fmt.Errorf("want status 403 for every request by tenant %s to another tenant's paths: %s", from.Name, strings.Join(wrong, "; "))
}

// reach returns the paths on which each policy grants capabilities. It skips the default policy, which only lets a
// token manage itself.
func (e *Env) reach(ctx context.Context, r *conformance.Case, policies []string) (map[string][]string, error) {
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

// disjoint checks that two tenants share no policy, and that no request matches the policies of both.
func disjoint(one, other map[string][]string) error {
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
}
