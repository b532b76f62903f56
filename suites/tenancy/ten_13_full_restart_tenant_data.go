package tenancy

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
	"github.com/vaultproof/vaultproof/fixtures/tenant/workload"
	"github.com/vaultproof/vaultproof/pkg/conformance"
)

// samplePlaintext is the text that a tenant encrypts. It is not a secret.
const samplePlaintext = "what a tenant had Vault encrypt"

// tenantData holds a tenant's token, secret, ciphertext and lease.
type tenantData struct {
	tenant     tenancy.Tenant
	client     *api.Client // uses the token
	database   *workload.Database
	ciphertext string
	lease      string // its id
}

// secretAt returns the path of the tenant's secret.
func (h *tenantData) secretAt() string { return h.tenant.KV + "/data/vaultproof/ten-13" }

// createTenantData logs in as a tenant and creates its data, which is cleaned up when the check ends.
func (e *Env) createTenantData(ctx context.Context, g Gomega, r *conformance.Case, database *workload.Database, t tenancy.Tenant) *tenantData {
	conformance.Prepare(e.place(ctx, r, database, t))
	client, _ := e.tenantClient(ctx, g, r, t)
	h := &tenantData{tenant: t, client: client, database: database}
	secret := request{http.MethodPut, h.secretAt(), map[string]any{"data": map[string]any{"of": t.Name}}}
	firstWrite(ctx, g, r, client, secret)
	h.ciphertext = conformance.Observe(h.callTransit(ctx, "encrypt", map[string]any{"plaintext": base64.StdEncoding.EncodeToString([]byte(samplePlaintext))}, "ciphertext"))
	account, err := client.Logical().ReadWithContext(ctx, t.Database+"/creds/"+t.Role)
	conformance.Prepare(withPrefix("tenant "+t.Name+" cannot get PostgreSQL credentials", err))
	g.Expect(account != nil && account.LeaseID != "").To(BeTrue(), r.Inconclusive("tenant %s got PostgreSQL credentials without a lease", t.Name))
	h.lease = account.LeaseID
	return h
}

// callTransit sends a request to the tenant's transit engine and returns one field of the response.
func (h *tenantData) callTransit(ctx context.Context, action string, in map[string]any, out string) (string, error) {
	path := h.tenant.Transit + "/" + action + "/app"
	answer, err := h.client.Logical().WriteWithContext(ctx, path, in)
	if err != nil {
		return "", fmt.Errorf("tenant %s: writing %s: %w", h.tenant.Name, path, err)
	}
	if answer != nil {
		if text, is := answer.Data[out].(string); is && text != "" {
			return text, nil
		}
	}
	return "", fmt.Errorf("tenant %s: the response from %s has no %s", h.tenant.Name, path, out)
}

// tenantSnapshot is a tenant's data as read at one time.
type tenantSnapshot struct {
	accessor string   // of the token
	expires  string   // the token's expire_time
	policies []string // of the token
	secret   string
	text     string   // decrypted
	accounts []string // in PostgreSQL
}

// snapshot retries timeouts and server errors: the check is about data, not about latency.
func (h *tenantData) snapshot(ctx context.Context) (tenantSnapshot, error) {
	return retryValue(ctx, h.use)
}

// use reads or uses each item once, with the tenant's original token.
func (h *tenantData) use(ctx context.Context) (tenantSnapshot, error) {
	var s tenantSnapshot
	token, err := h.client.Auth().Token().LookupSelfWithContext(ctx)
	if err != nil {
		return s, fmt.Errorf("tenant %s: looking up its token: %w", h.tenant.Name, err)
	}
	s.accessor, _ = token.Data["accessor"].(string)
	s.expires, _ = token.Data["expire_time"].(string)
	if s.policies, err = token.TokenPolicies(); err != nil {
		return s, fmt.Errorf("reading the policies of tenant %s's token: %w", h.tenant.Name, err)
	}
	kept, err := h.client.Logical().ReadWithContext(ctx, h.secretAt())
	if err != nil {
		return s, fmt.Errorf("tenant %s: reading %s: %w", h.tenant.Name, h.secretAt(), err)
	}
	if kept != nil { // otherwise it stays empty and fails the comparison
		data, _ := kept.Data["data"].(map[string]any)
		s.secret, _ = data["of"].(string)
	}
	encoded, err := h.callTransit(ctx, "decrypt", map[string]any{"ciphertext": h.ciphertext}, "plaintext")
	if err != nil {
		return s, err
	}
	text, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil {
		return s, fmt.Errorf("tenant %s: the decrypted plaintext is not valid base64: %w", h.tenant.Name, err)
	}
	s.text = string(text)
	if _, err := h.client.Sys().RenewWithContext(ctx, h.lease, 0); err != nil {
		return s, fmt.Errorf("tenant %s: renewing the lease on its PostgreSQL account: %w", h.tenant.Name, err)
	}
	accounts, err := h.database.Accounts(ctx, h.tenant)
	s.accounts = namesOf(accounts)
	return s, err
}

// equalSnapshot checks that a tenant's data is unchanged.
func equalSnapshot(before tenantSnapshot, t tenancy.Tenant) OmegaMatcher {
	return conformance.Matcher(func(after tenantSnapshot) error {
		var lost []error
		differ := func(what, was, is string) {
			if was != is {
				lost = append(lost, fmt.Errorf("%s is %q, previously %q", what, is, was))
			}
		}
		if before.accessor != after.accessor || after.accessor == "" { // not printed, because an accessor can revoke its token
			lost = append(lost, errors.New("its token has a different accessor, or none"))
		}
		differ("its token's expiry time", before.expires, after.expires)
		differ("its token's policy list", strings.Join(slices.Sorted(slices.Values(before.policies)), ", "), strings.Join(slices.Sorted(slices.Values(after.policies)), ", "))
		differ("its secret", before.secret, after.secret)
		differ("its decrypted text", before.text, after.text)
		differ("its list of PostgreSQL accounts", strings.Join(before.accounts, ", "), strings.Join(after.accounts, ", "))
		return withPrefix(afterRestart+", tenant "+t.Name, errors.Join(lost...))
	})
}
