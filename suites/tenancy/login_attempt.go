package tenancy

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

const (
	// requestTimeout is how long a tenant waits for a login.
	requestTimeout = 5 * time.Second
	// responseTimeout is how long to wait for a definite response while Vault has no active pod. On an overloaded
	// machine one election has taken 14 s, and another one may follow.
	responseTimeout = time.Minute
)

// isDefinite reports whether a status means that Vault accepted or rejected a request. Without an active pod, Vault
// responds to every request with 500.
func isDefinite(status int) bool { return status != 0 && status < http.StatusInternalServerError }

// untilDefinite repeats a request until its status is definite or responseTimeout passes, and returns the last status.
func untilDefinite(ctx context.Context, send func(context.Context) int) (status int) {
	ctx, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	_ = wait.PollUntilContextCancel(ctx, retryInterval, true, func(ctx context.Context) (bool, error) {
		status = send(ctx)
		return isDefinite(status), nil
	})
	return status
}

// retry repeats idempotent requests until they succeed or Vault rejects them. It starts no attempt after
// responseTimeout, and does not interrupt one that is slow.
func retry(ctx context.Context, do func() error) (err error) {
	untilDefinite(ctx, func(context.Context) int {
		err = do()
		return tenancy.Status(err)
	})
	return err
}

// retryValue is retry for a function with a result.
func retryValue[T any](ctx context.Context, get func(context.Context) (T, error)) (value T, err error) {
	err = retry(ctx, func() error {
		value, err = get(ctx)
		return err
	})
	return value, err
}

// attempt is one login to try.
type attempt struct {
	what        string // describes the credential, for messages
	mount, role string
	jwt         string
}

// outcome is the result of a login attempt.
type outcome struct {
	attempt
	began time.Time
	took  time.Duration
	auth  *api.SecretAuth // nil if there was none
	err   error
}

// status returns the HTTP status, or 0 if there was no response.
func (o outcome) status() int { return tenancy.Status(o.err) }

// try logs in through the ingress, with a tenant's timeout.
func (e *Env) try(ctx context.Context, a attempt) outcome {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	o := outcome{attempt: a, began: time.Now()}
	o.auth, o.err = tenancy.Login(ctx, e.Door, a.mount, a.role, a.jwt)
	o.took = time.Since(o.began)
	return o
}

// loginWithRetry repeats try until Vault accepts or rejects the login.
func (e *Env) loginWithRetry(ctx context.Context, a attempt) (o outcome) {
	untilDefinite(ctx, func(ctx context.Context) int {
		o = e.try(ctx, a)
		if o.auth != nil {
			return http.StatusOK
		}
		return o.status()
	})
	return o
}

// tryOnce calls loginWithRetry and revokes the token, if it got one.
func (e *Env) tryOnce(ctx context.Context, a attempt) (outcome, error) {
	o := e.loginWithRetry(ctx, a)
	if o.auth == nil {
		return o, nil
	}
	return o, e.revokeToken(ctx, o.auth)
}

// loginAs returns a login with a new token of the tenant's service account, at its own mount.
func (e *Env) loginAs(ctx context.Context, t tenancy.Tenant) (attempt, error) {
	jwt, err := e.Cluster.Token(ctx, t.Namespace, t.ServiceAccount, "", tenancy.ShortestToken)
	return attempt{what: "the service account of tenant " + t.Name, mount: t.Mount, role: t.Role, jwt: jwt}, err
}

// tenantClient logs in as a tenant, and returns a client and its policies. The token is revoked when the check ends.
func (e *Env) tenantClient(ctx context.Context, g Gomega, r *conformance.Case, t tenancy.Tenant) (*api.Client, []string) {
	login := e.loginWithRetry(ctx, conformance.Observe(e.loginAs(ctx, t)))
	g.Expect(login.auth != nil).To(BeTrue(), r.Inconclusive("tenant %s cannot log in at its own mount: %w", t.Name, login.err))
	r.DeferCleanup(func(ctx context.Context) error { return e.revokeToken(ctx, login.auth) })
	return conformance.Observe(e.Door.Client(login.auth.ClientToken)), login.auth.Policies
}

// recordWrongResponse makes the check fail if a definite response does not satisfy the matcher for all responses, even
// if a later request fails or is canceled. The check continues, so that it can report every wrong response.
func recordWrongResponse[T any](ctx context.Context, r *conformance.Case, status int, response T, all OmegaMatcher) {
	if isDefinite(status) {
		_ = r.Proven(r.Intercept(ctx, func(g Gomega) { g.Expect([]T{response}).To(all) }))
	}
}

// tryUnauthorized tries logins that Vault must reject. It returns an error unless each got a definite response.
func (e *Env) tryUnauthorized(ctx context.Context, r *conformance.Case, attempts ...attempt) (outcomes []outcome, err error) {
	for _, a := range attempts {
		o, err := e.tryOnce(ctx, a)
		recordWrongResponse(ctx, r, o.status(), o, allBeForbidden())
		if err != nil {
			return nil, err
		}
		outcomes = append(outcomes, o)
	}
	return outcomes, requireDefinite(outcomes)
}

// revokeToken revokes a Vault token, and retries while Vault has no active pod.
func (e *Env) revokeToken(ctx context.Context, auth *api.SecretAuth) error {
	client, err := e.Door.Client(auth.ClientToken)
	if err != nil {
		return err
	}
	// A token that may not revoke itself is revoked with its mount.
	err = retry(ctx, func() error { return vaultclient.RevokeToken(ctx, client, auth.ClientToken) })
	return withPrefix("revoking a token created by this check", err)
}

// allBeForbidden checks that Vault rejected every attempt with 403.
func allBeForbidden() OmegaMatcher {
	return conformance.Matcher(func(outcomes []outcome) error {
		var wrong []string
		for _, o := range outcomes {
			if o.status() == http.StatusForbidden {
				continue
			}
			got := fmt.Sprintf("got status %d (%v)", o.status(), o.err)
			if o.auth != nil {
				got = fmt.Sprintf("got a token with policies %v", o.auth.Policies)
			}
			wrong = append(wrong, fmt.Sprintf("%s %s at auth/%s with role %s at %s", o.what, got, o.mount, o.role, o.began.UTC().Format(time.RFC3339)))
		}
		if len(wrong) == 0 {
			return nil
		}
		return fmt.Errorf("want status 403 for each of these logins: %s", strings.Join(wrong, "; "))
	})
}

// requireDefinite returns an error for an attempt without a definite response, which proves nothing about access.
func requireDefinite(outcomes []outcome) error {
	for _, o := range outcomes {
		if o.auth == nil && !isDefinite(o.status()) {
			return fmt.Errorf("Vault neither accepted nor rejected the login of %s at auth/%s: %w", o.what, o.mount, o.err)
		}
	}
	return nil
}

func haveTokenWithOnly(policy string) OmegaMatcher {
	return conformance.Matcher(func(o outcome) error { return admitted(o, policy) })
}

// admitted checks that an attempt got an expiring token with only its role's policy.
func admitted(o outcome, policy string) error {
	switch {
	case o.err != nil:
		return fmt.Errorf("%s cannot log in (status %d), want a token: %w", o.what, o.status(), o.err)
	case o.auth == nil:
		return errors.New(o.what + " got no token")
	case len(o.auth.Policies) != 1 || o.auth.Policies[0] != policy:
		return fmt.Errorf("%s got a token with policies %v at auth/%s, want only %s", o.what, o.auth.Policies, o.mount, policy)
	case o.auth.LeaseDuration <= 0:
		return fmt.Errorf("%s got a token at auth/%s that never expires, want one with a TTL", o.what, o.mount)
	}
	return nil
}
