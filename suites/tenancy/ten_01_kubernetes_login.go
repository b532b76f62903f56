package tenancy

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/onsi/ginkgo/v2"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/tenancy"
)

const (
	// leeway is how long a token may be accepted after it expires. Kubernetes allows one minute of clock skew and
	// caches authentications for ten seconds.
	leeway = 90 * time.Second
	// expiryPollInterval is how often an expiring token is tried.
	expiryPollInterval = 5 * time.Second
)

var ten01 = conformance.Check{
	ID: "TEN-01", Area: area, Level: conformance.Must,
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
		Fix:     "Bind each role to one service account, one namespace and one audience.",
	},
}

var _ = conformance.It(ten01, conformance.Conformance, func(ctx ginkgo.SpecContext, r *conformance.Case) error {
	env, err := tenants(ctx, r)
	if err != nil {
		return err
	}
	data, err := readMap(ctx, r, rolePath(env.A, env.A.Role))
	if err != nil {
		return r.ObservationError(err)
	}
	role, err := roleIn(data)
	if err != nil {
		return r.ObservationError(err)
	}
	if err := role.bound(env.A); err != nil {
		return err
	}
	right, unauthorized, err := env.matrix(ctx, r)
	if err != nil {
		return r.ObservationError(err)
	}
	let, err := env.tryOnce(ctx, right)
	if err != nil {
		return r.ObservationError(err)
	}
	if err := admitted(let, env.A.Policy); err != nil {
		return err
	}
	var outcomes []outcome
	for _, stranger := range unauthorized {
		o, err := env.tryOnce(ctx, stranger)
		if err != nil {
			return r.ObservationError(err)
		}
		outcomes = append(outcomes, o)
	}
	r.Measure("refused_logins_total", float64(len(outcomes)))
	if err := requireDefinite(outcomes); err != nil {
		return r.ObservationError(err)
	}
	if err := refused(outcomes); err != nil {
		return err
	}
	return env.expires(ctx, r)
})

// matrix returns the one attempt that must succeed and the attempts that must be rejected.
func (e *Env) matrix(ctx context.Context, r *conformance.Case) (right attempt, unauthorized []attempt, err error) {
	ask := func(what, namespace, account, audience string) attempt {
		if err != nil {
			return attempt{}
		}
		var token string
		token, err = e.Cluster.Token(ctx, namespace, account, audience, tenancy.ShortestToken)
		return attempt{what: what, mount: e.A.Mount, role: e.A.Role, jwt: token}
	}
	own, other, gone := e.A.Namespace, "vaultproof-other", "vaultproof-gone"
	g := e.testObjects(r)
	elsewhere, err := g.namespace(ctx)
	for _, account := range []struct{ namespace, name string }{{elsewhere, e.A.ServiceAccount}, {own, other}, {elsewhere, gone}} {
		if err == nil {
			err = g.account(ctx, account.namespace, account.name)
		}
	}
	right = ask("the tenant's service account", own, e.A.ServiceAccount, "")
	unauthorized = []attempt{
		ask("a service account with the same name in another namespace", elsewhere, e.A.ServiceAccount, ""),
		ask("another service account in the same namespace", own, other, ""),
		ask("a token of the correct account with another audience", own, e.A.ServiceAccount, "vaultproof-nobody"),
		ask("the service account of another tenant", e.B.Namespace, e.B.ServiceAccount, ""),
	}
	if err != nil {
		return right, nil, err
	}
	outlived, err := e.recreatedAccount(ctx, r, elsewhere, gone)
	if err != nil {
		return right, nil, err
	}
	forged, err := signedElsewhere(right.jwt)
	if err != nil {
		return right, nil, err
	}
	bare, err := unsigned(right.jwt)
	if err != nil {
		return right, nil, err
	}
	say := func(what, jwt string) attempt {
		return attempt{what: what, mount: e.A.Mount, role: e.A.Role, jwt: jwt}
	}
	return right, append(unauthorized, outlived,
		say("a token with the correct claims signed by another cluster", forged),
		say("a token with the correct claims and no signature", bare),
		say("a string that is not a token", "vaultproof.is.nobody"),
	), nil
}

// recreatedAccount deletes and recreates an account that a role is bound to. It returns an attempt with the old
// account's token, which must not be accepted for the new account.
func (e *Env) recreatedAccount(ctx context.Context, r *conformance.Case, namespace, account string) (attempt, error) {
	role, err := e.roleBoundTo(ctx, r, e.A, namespace, account)
	if err != nil {
		return attempt{}, err
	}
	token, err := e.Cluster.Token(ctx, namespace, account, "", tenancy.ShortestToken)
	if err != nil {
		return attempt{}, err
	}
	g := e.testObjects(r)
	if err := g.deleteAccount(ctx, namespace, account); err != nil {
		return attempt{}, fmt.Errorf("deleting service account %s/%s in the tenant cluster: %w", namespace, account, err)
	}
	if err := g.account(ctx, namespace, account); err != nil {
		return attempt{}, err
	}
	return attempt{what: "a token of an account that was deleted and recreated", mount: e.A.Mount, role: role, jwt: token}, nil
}

// expires waits for the token issued during setup to expire, and checks that Vault then rejects it.
func (e *Env) expires(ctx context.Context, r *conformance.Case) error {
	old := attempt{what: "an expired token", mount: e.A.Mount, role: e.A.Role, jwt: e.short.token}
	judge := expiry{ends: e.short.ends}
	// In a long run the token expired long ago, and one definite response is enough.
	ctx, cancel := context.WithTimeout(ctx, max(0, time.Until(e.short.ends.Add(leeway)))+time.Minute)
	defer cancel()
	err := wait.PollUntilContextCancel(ctx, expiryPollInterval, true, func(ctx context.Context) (bool, error) {
		o, err := e.tryOnce(ctx, old)
		if err != nil {
			return false, r.ObservationError(err)
		}
		over, err := judge.take(o)
		if err != nil && o.auth == nil { // Vault also returns 403 if the TokenReview could not be made
			err = errors.Join(err, e.checkNewTokenAccepted(ctx, r))
		}
		return over, err
	})
	if judge.last != nil && ctx.Err() != nil {
		return r.ObservationError(judge.last)
	}
	if err != nil {
		return err
	}
	r.Measure("good_after_its_end_ms", float64(max(0, judge.good.Sub(judge.ends)).Milliseconds()))
	return nil
}

// checkNewTokenAccepted returns an inconclusive error if a new token is rejected too, so the rejection proves nothing.
func (e *Env) checkNewTokenAccepted(ctx context.Context, r *conformance.Case) error {
	jwt, err := e.Cluster.Token(ctx, e.A.Namespace, e.A.ServiceAccount, "", tenancy.ShortestToken)
	if err != nil {
		return r.ObservationError(err)
	}
	o, err := e.tryOnce(ctx, attempt{what: "a new token", mount: e.A.Mount, role: e.A.Role, jwt: jwt})
	if err == nil && o.auth == nil {
		err = fmt.Errorf("a new token is also rejected: %w", o.err)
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
		return false, fmt.Errorf("a token valid until %s was rejected at %s: %w", clock(x.ends), clock(o.began), o.err)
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
		return false, fmt.Errorf("a token that expired at %s is still accepted at %s, want 403 within %s", clock(x.ends), clock(x.good), leeway)
	}
	return false, nil
}

// clock formats a time for use in a message.
func clock(t time.Time) string { return t.UTC().Format("15:04:05.000") }
