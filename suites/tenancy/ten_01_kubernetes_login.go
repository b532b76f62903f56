package tenancy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

const (
	// leeway is how long a token may be accepted after it expires. Kubernetes allows one minute of clock skew and
	// caches authentications for ten seconds.
	leeway = 90 * time.Second
	// expiryPollInterval is how often an expiring token is tried.
	expiryPollInterval = 5 * time.Second
)

var ten01 = conformance.Check{
	ID: "TEN-01", Area: area, Level: conformance.Must, Lasting: conformance.TenantEntities,
	Title: "only the bound service account logs in as a tenant",
	// The setup of the tenants, the shortest token lifetime in Kubernetes (10 min), and Vault's leeway (1 min).
	Estimate: conformance.Estimate{TokenExpiry: 11*time.Minute + 20*time.Second},
	// A token's minimum lifetime is ten minutes. By the time the other checks finish, the token issued during setup
	// has used most of that.
	Last:      true,
	Assertion: "the service account bound to a tenant's role logs in and gets only that role's policy; an account with another namespace, name, tenant or cluster gets 403, as does a token that has another audience, has expired, belongs to a deleted account or lacks a valid signature",
	Source:    "HashiCorp Vault, auth/kubernetes: roles and audiences; Kubernetes, service account tokens",
	Observe:   "logs in through the ingress with tokens issued by the tenant's API server and with forged tokens; accounts that must be rejected are allowed to create TokenReviews, so only the role can reject them",
	// The check waits for a token to expire, which takes at least ten minutes.
	Timeout: tenancy.ShortestToken + 10*time.Minute,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "Kubernetes auth accepts the wrong workload or rejects the right one",
		Impact:  "One tenant can read another tenant's secrets, or an application fails to start.",
		Fix: "Workloads with another account or audience can then no longer log in. Bind each role to one service " +
			"account, one namespace and one audience.",
	},
}

var _ = conformance.Assert(ten01, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	env := conformance.Observe(tenants(ctx, r))
	r.By("reading the bindings of the tenant's role")
	role := conformance.Observe(readMap(ctx, r, rolePath(env.A, env.A.Role)))
	g.Expect(roleIn(role)).To(beBoundOnlyTo(env.A))

	r.By("logging in with the bound service account")
	authorized, unauthorized := env.loginAttempts(ctx, g, r)
	login, err := env.tryOnce(ctx, authorized)
	if !isDefinite(login.status()) {
		return admitted(login, env.A.Policy) // not a final failure, because the cluster may have been lost
	}
	g.Expect(login).To(haveTokenWithOnly(env.A.Policy))
	conformance.Prepare(err)

	r.By("logging in with tokens that must be rejected")
	outcomes := conformance.Observe(env.tryUnauthorized(ctx, r, unauthorized...))
	r.Measure("refused_logins_total", float64(len(outcomes)))
	g.Expect(outcomes).To(allBeForbidden())

	// In a long run the token expired long ago, and one definite response is enough.
	r.By("waiting for Vault to reject the token that was issued during setup")
	x := &expiry{ends: env.short.ends}
	g.Eventually(func() (bool, error) { return env.expiredTokenRejected(ctx, r, x) }).
		Within(max(0, time.Until(x.ends.Add(leeway)))+time.Minute).ProbeEvery(expiryPollInterval).
		Should(BeTrue(), r.Inconclusive("the check ended before the token expired"))
	r.Measure("good_after_its_end_ms", float64(max(0, x.good.Sub(x.ends)).Milliseconds()))
	return nil
})

// loginAttempts returns the one attempt that must succeed and the attempts that must be rejected.
func (e *Env) loginAttempts(ctx context.Context, g Gomega, r *conformance.Case) (authorized attempt, unauthorized []attempt) {
	token := func(namespace, account, audience string) string {
		return conformance.Observe(e.Cluster.Token(ctx, namespace, account, audience, tenancy.ShortestToken))
	}
	login := func(what, jwt string) attempt { return attempt{what: what, mount: e.A.Mount, role: e.A.Role, jwt: jwt} }
	const other, recreated = "vaultproof-other", "vaultproof-gone"
	objects := e.testObjects(r)
	own, elsewhere := e.A.Namespace, conformance.Observe(objects.namespace(ctx))
	conformance.Prepare(objects.account(ctx, elsewhere, e.A.ServiceAccount))
	conformance.Prepare(objects.account(ctx, own, other))
	conformance.Prepare(objects.account(ctx, elsewhere, recreated))

	stale := login("a token of an account that was deleted and recreated", token(elsewhere, recreated, ""))
	stale.role = conformance.Observe(e.roleBoundTo(ctx, r, e.A, elsewhere, recreated))
	err := objects.deleteAccount(ctx, elsewhere, recreated)
	g.Expect(err).NotTo(HaveOccurred(), r.Inconclusive("deleting service account %s/%s in the tenant cluster: %w", elsewhere, recreated, err))
	conformance.Prepare(objects.account(ctx, elsewhere, recreated))

	valid := token(own, e.A.ServiceAccount, "")
	return login("the tenant's service account", valid), []attempt{
		login("a service account with the same name in another namespace", token(elsewhere, e.A.ServiceAccount, "")),
		login("another service account in the same namespace", token(own, other, "")),
		login("a token of the correct account with another audience", token(own, e.A.ServiceAccount, "vaultproof-nobody")),
		login("the service account of another tenant", token(e.B.Namespace, e.B.ServiceAccount, "")),
		stale,
		login("a token with the correct claims signed by another cluster", conformance.Observe(signedElsewhere(valid))),
		login("a token with the correct claims and no signature", conformance.Observe(unsigned(valid))),
		login("a string that is not a token", "vaultproof.is.nobody"),
	}
}

// expiredTokenRejected tries the token that was issued during setup, and reports whether it has expired and is rejected.
func (e *Env) expiredTokenRejected(ctx context.Context, r *conformance.Case, x *expiry) (bool, error) {
	o, revokeErr := e.tryOnce(ctx, attempt{what: "an expired token", mount: e.A.Mount, role: e.A.Role, jwt: e.short.token})
	rejected, err := x.take(o)
	if err != nil && o.auth == nil { // Vault also returns 403 if the TokenReview could not be made
		err = cmp.Or(e.checkNewTokenAccepted(ctx, r), err)
	}
	return rejected, cmp.Or(conformance.Violation(r.Proven(err)), conformance.Violation(r.ObservationError(revokeErr)), x.last)
}

// checkNewTokenAccepted returns an inconclusive error if a new token is rejected too, so the rejection proves nothing.
func (e *Env) checkNewTokenAccepted(ctx context.Context, r *conformance.Case) error {
	login, err := e.loginAs(ctx, e.A)
	if err != nil {
		return r.ObservationError(err)
	}
	o, err := e.tryOnce(ctx, login)
	if err == nil && o.auth == nil {
		err = fmt.Errorf("a token was rejected before its expiry, but a new token is also rejected: %w", o.err)
	}
	return r.ObservationError(err)
}

// expiry evaluates successive logins with an expiring token.
type expiry struct {
	ends time.Time // the token's exp claim
	good time.Time // when it was last accepted
	last error     // why the last login was inconclusive, or nil
}

// take reports whether the token has expired and was rejected. It returns an error if the token was rejected too early
// or accepted for too long.
func (x *expiry) take(o outcome) (over bool, err error) {
	x.last = nil
	switch {
	case o.status() == http.StatusForbidden && o.began.Before(x.ends.Add(-time.Minute)):
		return false, fmt.Errorf("a token valid until %s was rejected at %s: %w", trial.Clock(x.ends), trial.Clock(o.began), o.err)
	case o.status() == http.StatusForbidden && o.began.Before(x.ends):
		return false, nil // a clock may be ahead
	case o.status() == http.StatusForbidden:
		return true, nil
	case o.auth == nil:
		x.last = errors.Join(errors.New("Vault neither accepted nor rejected the expired token"), o.err)
		return false, nil
	}
	x.good = o.began
	if x.good.After(x.ends.Add(leeway)) {
		return false, fmt.Errorf("a token that expired at %s is still accepted at %s, want 403 within %s", trial.Clock(x.ends), trial.Clock(x.good), leeway)
	}
	return false, nil
}
