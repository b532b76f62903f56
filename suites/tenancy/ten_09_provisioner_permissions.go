package tenancy

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/policies"
	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

var ten09 = conformance.Check{
	ID: "TEN-09", Area: area, Level: conformance.Must, Concurrency: conformance.OwnPods, Lasting: conformance.TenantEntities,
	Title:     "the provisioner token can only configure tenants",
	Assertion: "the provisioner token cannot access storage, the seal, keys, snapshots or audit devices, manages only tenants' policies, mounts and auth methods, cannot create tokens with other policies, and cannot read or write tenants' secrets, keys or credentials",
	Source:    "HashiCorp Vault, policies and production hardening (least privilege); sys/raw, sys/seal",
	Observe:   "calls sys/capabilities-self with the token for each path, then sends requests through the ingress that would be harmless if allowed. A secret that the tenant can read is the control",
	Timeout:   8 * time.Minute,
	Duration:  15 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "The provisioner token has excessive permissions",
		Impact:  "Anyone who has it can read tenants' secrets or escalate their permissions.",
		Fix:     "Restore the provisioner policy as it is defined in deploy and bootstrap.",
	},
}

var _ = conformance.Assert(ten09, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	env := conformance.Observe(tenants(ctx, r))
	token := conformance.Observe(r.Target.Secret(ctx, target.ProvisionerTokenSecret))
	defer clear(token)
	client := conformance.Observe(env.Door.Client(string(token)))
	conformance.Prepare(alive(ctx, client))

	// This comes first, because the requests below might succeed if the token has extra capabilities.
	r.By("reading the capabilities of the provisioner token")
	bounds := boundsOf(env.both())
	granted := conformance.Observe(capabilities(ctx, client, slices.Sorted(maps.Keys(bounds))))
	r.Measure("paths_asked_total", float64(len(granted)))
	g.Expect(granted).To(stayWithin(bounds))

	r.By("writing and reading a secret with a tenant's own token as a control")
	owner, _ := env.tenantClient(ctx, g, r, env.A)
	path := env.A.KV + "/data/" + controlSecret
	for _, q := range []request{{http.MethodPut, path, map[string]any{"data": map[string]any{"of": "tenant " + env.A.Name}}}, {http.MethodGet, path, nil}} {
		status := q.doWithRetry(ctx, owner)
		g.Expect(status).To(Equal(http.StatusOK),
			r.Inconclusive("tenant %s cannot %s (status %d), so there is no secret to test the provisioner token against", env.A.Name, q, status))
	}

	r.By("sending forbidden requests with the provisioner token")
	responses := tryForbidden(ctx, r, client, env.A)
	r.Measure("refused_requests_total", float64(len(responses)))
	conformance.Prepare(replied(responses))
	g.Expect(responses).To(allBeRejected())
	return nil
})

// tryForbidden sends the requests that the provisioner must be denied.
func tryForbidden(ctx context.Context, r *conformance.Case, client *api.Client, t tenancy.Tenant) (responses []reply) {
	for _, f := range forbiddenRequests(t) {
		response := f.try(ctx, client)
		recordWrongResponse(ctx, r, response.status, response, allBeRejected())
		responses = append(responses, response)
	}
	return responses
}

// alive verifies that the token is valid, because an invalid token is denied everything.
func alive(ctx context.Context, client *api.Client) error {
	_, err := retryValue(ctx, client.Auth().Token().LookupSelfWithContext)
	return withPrefix("the provisioner token does not work, so denied requests would prove nothing", err)
}

// boundsOf returns the maximum capabilities of the provisioner on each path. An empty list allows nothing.
func boundsOf(all []tenancy.Tenant) map[string][]string {
	bounds := map[string][]string{
		// The provisioner reads what the bootstrap sidecar wrote, to detect changes.
		"sys/policies/acl/admin": {"read"}, "sys/policies/acl/provisioner": {"read"}, "sys/audit": {"read", "sudo"},
		"sys/mounts": {"read"}, "sys/auth": {"read"},
	}
	for _, path := range []string{
		// Raw storage and the barrier.
		"sys/raw", "sys/raw/core/keyring", "sys/raw/sys/policy/admin", "sys/seal", "sys/step-down", "sys/rotate", "sys/rotate/config",
		"sys/rekey/init", "sys/rekey/update", "sys/rekey/verify", "sys/rekey-recovery-key/init", "sys/generate-root/attempt", "sys/generate-root/update",
		"sys/storage/raft/snapshot", "sys/storage/raft/snapshot-force", "sys/storage/raft/remove-peer", "sys/storage/raft/autopilot/configuration",
		// Auditing and logging.
		"sys/audit/vaultproof-ten-09", "sys/audit-hash/file", "sys/config/auditing/request-headers/X-Vault-Token", "sys/config/cors", "sys/loggers",
		// Policies, mounts and leases outside the provisioner's scope.
		"sys/policies/acl/root", "sys/policies/acl/default", "sys/policies/acl/ten-09", "sys/policy/admin", "sys/policies/password/ten-09",
		"sys/mounts/ten-09", "sys/mounts/identity/tune", "sys/auth/ten-09", "sys/auth/token/tune", "sys/remount", "sys/plugins/catalog/auth/ten-09", "sys/plugins/reload/backend",
		"sys/leases/revoke-prefix/" + all[0].Mount, "sys/leases/revoke-force/" + all[0].Mount, "sys/leases/lookup/" + all[0].Database, "sys/quotas/rate-limit/ten-09",
		// Ways to assume another identity.
		"auth/token/create-orphan", "auth/token/roles/ten-09", "auth/token/accessors", "auth/token/lookup-accessor", "auth/token/revoke-accessor", "auth/token/revoke-orphan",
		"auth/gcp/role/admin", "identity/entity", "identity/entity-alias", "identity/oidc/key/ten-09",
	} {
		bounds[path] = nil
	}
	for _, t := range all {
		for _, path := range []string{
			t.KV + "/data/app", t.KV + "/metadata/app", t.KV + "/metadata", t.KV + "/delete/app", t.KV + "/undelete/app", t.KV + "/destroy/app", t.KV + "/subkeys/app",
			t.Transit + "/encrypt/app", t.Transit + "/decrypt/app", t.Transit + "/datakey/plaintext/app", t.Transit + "/export/encryption-key/app", t.Transit + "/backup/app", t.Transit + "/keys/app",
			t.Database + "/creds/" + t.Role, t.Database + "/static-creds/" + t.Role, t.Database + "/rotate-root/" + t.Mount,
		} {
			bounds[path] = nil
		}
	}
	return bounds
}

// capabilities returns a token's capabilities on the given paths.
func capabilities(ctx context.Context, client *api.Client, paths []string) (map[string][]string, error) {
	response, err := retryValue(ctx, func(ctx context.Context) (*api.Secret, error) {
		return client.Logical().WriteWithContext(ctx, "sys/capabilities-self", map[string]any{"paths": paths})
	})
	if err != nil {
		return nil, fmt.Errorf("reading the capabilities of the provisioner token: %w", err)
	}
	has := map[string][]string{}
	for _, path := range paths {
		list, is := response.Data[path].([]any)
		if !is {
			return nil, fmt.Errorf("reading the capabilities of the provisioner token: the response has no entry for %s", path)
		}
		has[path] = []string{}
		for _, one := range list {
			if one != "deny" {
				has[path] = append(has[path], fmt.Sprint(one))
			}
		}
	}
	return has, nil
}

// stayWithin checks that no capability exceeds its bounds.
func stayWithin(bounds map[string][]string) OmegaMatcher {
	return conformance.Matcher(func(has map[string][]string) error {
		var wrong []string
		for _, path := range slices.Sorted(maps.Keys(bounds)) {
			allowed := func(capability string) bool { return slices.Contains(bounds[path], capability) }
			more := slices.DeleteFunc(slices.Clone(has[path]), allowed)
			if len(more) > 0 {
				most := "nothing"
				if len(bounds[path]) > 0 {
					most = strings.Join(bounds[path], ", ") + " only"
				}
				wrong = append(wrong, fmt.Sprintf("%s %s (want %s)", strings.Join(more, ", "), path, most))
			}
		}
		if len(wrong) == 0 {
			return nil
		}
		return fmt.Errorf("sys/capabilities-self reports that the provisioner token can %s: anyone who obtains the token can do the same; fix the provisioner policy", strings.Join(wrong, "; "))
	})
}

// controlSecret is the control secret's path below data/.
const controlSecret = "vaultproof/ten-09"

// forbiddenRequest is a request that the provisioner must be denied, and that is harmless if it is allowed.
type forbiddenRequest struct {
	request
	// badRequest also accepts status 400, which Vault returns for a child token with more policies than its parent.
	badRequest bool
}

// reply is the result of a forbiddenRequest.
type reply struct {
	forbiddenRequest
	status int
	at     time.Time
}

func (f forbiddenRequest) try(ctx context.Context, client *api.Client) reply {
	at := time.Now()
	return reply{forbiddenRequest: f, at: at, status: f.doWithRetry(ctx, client)}
}

// forbiddenRequests returns requests that reach the ACL check but cannot succeed: for example, a client that may mount
// an engine gets an error for the missing type. Sealing is never attempted.
func forbiddenRequests(t tenancy.Tenant) []forbiddenRequest {
	get := func(path string) forbiddenRequest {
		return forbiddenRequest{request: request{http.MethodGet, path, nil}}
	}
	put := func(path string) forbiddenRequest {
		return forbiddenRequest{request: request{http.MethodPut, path, nil}}
	}
	child := func(path, policy string) forbiddenRequest {
		data := map[string]any{"policies": []string{policy}, "no_default_policy": true, "ttl": "1s"}
		return forbiddenRequest{request{http.MethodPut, path, data}, true}
	}
	return []forbiddenRequest{
		get(t.KV + "/data/" + controlSecret), get(t.KV + "/metadata/" + controlSecret), {request: request{"LIST", t.KV + "/metadata/", nil}},
		put(t.KV + "/data/" + controlSecret),
		put(t.Transit + "/encrypt/app"), put(t.Transit + "/decrypt/app"), get(t.Transit + "/keys/app"), get(t.Transit + "/export/encryption-key/app"),
		get(t.Database + "/creds/" + t.Role),
		get("sys/raw/core/keyring"), {request: request{"LIST", "sys/raw/", nil}}, {request: request{"LIST", "auth/token/accessors", nil}},
		put("sys/policies/acl/ten-09"), put("sys/policies/acl/admin"), put("sys/policies/acl/root"),
		put("sys/mounts/ten-09"), put("sys/auth/ten-09"), put("sys/audit/vaultproof-ten-09"),
		child("auth/token/create", "root"), child("auth/token/create", "admin"), child("auth/token/create", "default"), child("auth/token/create", t.Policy),
		child("auth/token/create-orphan", "provisioner"), child("auth/token/create/provisioner", "admin"), child("auth/token/create/handover", "root"),
		child("auth/token/create/"+policies.MigratedPrefix+policies.Provisioner, "admin"),
	}
}

// replied returns an error if a request got no definite response, which proves nothing about access.
func replied(responses []reply) error {
	for _, a := range responses {
		if !isDefinite(a.status) {
			return fmt.Errorf("Vault gave no definite response within %s when the provisioner sent %s: the last status was %d", responseTimeout, a.request, a.status)
		}
	}
	return nil
}

// allBeRejected checks that every request was rejected.
func allBeRejected() OmegaMatcher {
	return conformance.Matcher(func(responses []reply) error {
		var wrong []error
		for _, a := range responses {
			if a.status == http.StatusForbidden || a.badRequest && a.status == http.StatusBadRequest {
				continue
			}
			wrong = append(wrong, fmt.Errorf("%s with the provisioner token got status %d at %s, want 403", a.request, a.status, trial.Clock(a.at)))
		}
		return errors.Join(wrong...)
	})
}
