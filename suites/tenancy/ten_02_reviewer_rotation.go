package tenancy

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

const (
	// loginRate is how many logins start per second.
	loginRate = 20
	// loginsAtOnce limits the logins in flight. On a machine that cannot sustain the rate, they would otherwise pile
	// up until neither Vault nor the API server responds.
	loginsAtOnce = 10
	// leastLoginRate is the minimum number of logins per second for a conclusive result.
	leastLoginRate = 5
	// stepInterval is how long logins run between two steps of a rotation.
	stepInterval = 2 * time.Second
	// reviewer is the service account of a mount's shared reviewer token.
	reviewer = "vaultproof-reviewer"
)

// In the stack, Vault authenticates each TokenReview with the client's own token. Vault's own token comes from another
// cluster, and a shared reviewer token would be one more secret to manage. What rotates is therefore each client's
// token, which the kubelet replaces, and the CA that Vault trusts. The check also tests a shared reviewer token,
// because other Vaults may use one: it replaces that token and then revokes the old one.
var ten02 = conformance.Check{
	ID: "TEN-02", Area: area, Level: conformance.Must, Lasting: conformance.TenantEntities,
	Title:     "rotating the TokenReview credentials fails no login",
	Assertion: "rotating the credentials used for TokenReview (the client's own token, the API server's CA, a reviewer token) fails no login at up to 20 logins per second",
	Source:    "hashicorp/vault#12855, #14072; bank-vaults#1647",
	Observe:   "sends 20 logins per second through the ingress (fewer while 10 are in flight, but at least 5) for batch tokens of a copy of the tenant's role. Meanwhile it reissues the client's token, adds and removes a second CA in the mount's configuration, and adds, replaces, revokes and removes a reviewer token",
	Timeout:   10 * time.Minute,
	Duration:  22 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "Logins fail while the reviewer token or the CA is rotated",
		Impact:  "Every rotation is an outage for tenants.",
		Fix: "Clients that are not bound to system:auth-delegator can then no longer log in. Configure Vault to use " +
			"the client's own token for TokenReview, and add the new CA before you remove the old one.",
	},
}

var _ = conformance.Assert(ten02, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	env := conformance.Observe(tenants(ctx, r))
	r.By("logging in before the rotation")
	rotation := env.rotation(ctx, g, r)
	conformance.Prepare(rotation.renew(ctx))
	conformance.Prepare(withPrefix("before the rotation", admitted(env.loginWithRetry(ctx, rotation.attempt()), env.A.Policy)))

	began := time.Now()
	login, beforeCancel := recordUntilCanceled(ctx, rotation.login)
	logins := startLimitedFlow(ctx, time.Second/loginRate, loginsAtOnce, login)
	defer logins.end()
	pings := startFlow(ctx, retryInterval, env.ping)
	defer pings.end()
	defer func() { // a cancellation does not explain an earlier failure, but a lost cluster may
		if ctx.Err() != nil && r.Target.Reach(context.WithoutCancel(ctx)) == nil {
			assumeOverload := func(_, _ time.Time) bool { return true }
			_ = r.Proven(r.Intercept(ctx, func(g Gomega) { g.Expect(beforeCancel()).To(haveNoFailedLogin(r, 0, assumeOverload)) }))
		}
	}()
	for _, step := range rotation.steps() {
		conformance.Prepare(timeline.Sleep(ctx, stepInterval))
		r.By("%s", step.what)
		r.Note("%s", step.what)
		conformance.Prepare(withPrefix(step.what, step.do(ctx)))
	}
	conformance.Prepare(timeline.Sleep(ctx, stepInterval))

	r.By("evaluating the logins during the rotation")
	lasted := time.Since(began)
	outcomes := logins.end()
	r.Measure("logins_total", float64(len(outcomes)))
	r.Measure("logins_per_second", math.Round(float64(len(outcomes))/lasted.Seconds()))
	r.Measure("slowest_login_ms", float64(slowest(outcomes).Milliseconds()))
	return trial.JoinErrors([]error{
		r.ObservationError(rotation.restored(ctx)),
		r.Intercept(ctx, func(g Gomega) { g.Expect(outcomes).To(haveNoFailedLogin(r, lasted, overloadBy(pings.end()))) }),
	})
})

// recordUntilCanceled wraps login. outcomes returns the logins that ended before the check was canceled.
func recordUntilCanceled(check context.Context, login func(context.Context) outcome) (wrapped func(context.Context) outcome, outcomes func() []outcome) {
	var recorded flow
	return func(ctx context.Context) outcome {
		o := login(ctx)
		if check.Err() == nil {
			recorded.take(o)
		}
		return o
	}, recorded.completed
}

// haveNoFailedLogin fails for every login that got an error response. A timeout on an overloaded machine, or too few
// logins, is inconclusive.
func haveNoFailedLogin(r *conformance.Case, lasted time.Duration, overloaded overloadFunc) OmegaMatcher {
	return conformance.Matcher(func(outcomes []outcome) error {
		counted := slices.DeleteFunc(slices.Clone(outcomes), func(o outcome) bool {
			return o.status() == 0 && o.took >= requestTimeout && overloaded(o.began, o.began.Add(o.took))
		})
		if err := allSucceeded(counted); err != nil && len(counted) > 0 {
			return err
		}
		if timedOut := len(outcomes) - len(counted); timedOut > 0 {
			return r.Overloaded("%d of %d logins timed out while the machine was overloaded", timedOut, len(outcomes))
		}
		if want := int(lasted.Seconds() * leastLoginRate); len(outcomes) < want {
			return r.Overloaded("%d logins started in %s, want at least %d: the machine is too busy for a conclusive result", len(outcomes), lasted.Round(time.Second), want)
		}
		return nil
	})
}

// rotation replaces the credentials used for TokenReview.
type rotation struct {
	env         *Env
	r           *conformance.Case
	role        string                 // the role that the client logs in with
	token       atomic.Pointer[string] // the client's current token
	before      map[string]any         // the original configuration
	ca          []byte                 // a second CA, trusted temporarily
	testObjects *testObjects
	space       string // namespace of the reviewer
	put         func(ctx context.Context, path string, data map[string]any) error
}

func configPath(tenant tenancy.Tenant) string { return "auth/" + tenant.Mount + "/config" }

// rotation reads the mount's configuration and registers its restoration at the end of the check.
func (e *Env) rotation(ctx context.Context, g Gomega, r *conformance.Case) *rotation {
	before := conformance.Observe(readMap(ctx, r, configPath(e.A)))
	set, _ := before["token_reviewer_jwt_set"].(bool)
	g.Expect(set).To(BeFalse(),
		conformance.Because("%s has a reviewer token, want none: it is a secret that must be rotated, and the check could not restore it after a trial", configPath(e.A)))
	ca := conformance.Observe(issuer.NewCA("vaultproof rotation CA", time.Hour))
	t := &rotation{env: e, r: r, before: before, ca: ca.PEM(), testObjects: e.testObjects(r)}
	t.put = func(ctx context.Context, path string, data map[string]any) error { return write(ctx, r, path, data) }
	t.role = conformance.Observe(roleLike(ctx, r, e.A, batchTokens))
	t.space = conformance.Observe(t.testObjects.namespace(ctx))
	r.DeferCleanup(func(ctx context.Context) error { return t.configure(ctx, nil) })
	return t
}

// step is one part of a rotation.
type step struct {
	what string
	do   func(context.Context) error
}

func (t *rotation) steps() []step {
	return []step{
		{"reissuing the client's token", t.renew},
		{"adding a second CA", func(ctx context.Context) error {
			return t.configure(ctx, map[string]any{"kubernetes_ca_cert": t.bothCAs()})
		}},
		{"removing the second CA", func(ctx context.Context) error { return t.configure(ctx, nil) }},
		{"configuring a shared reviewer token", func(ctx context.Context) error { return t.setReviewer(ctx, "first") }},
		{"replacing the reviewer token", func(ctx context.Context) error { return t.setReviewer(ctx, "second") }},
		{"revoking the old reviewer token", func(ctx context.Context) error { return t.revoke(ctx, "first") }},
		{"switching back to client tokens for TokenReview", func(ctx context.Context) error { return t.configure(ctx, nil) }},
		{"reissuing the client's token again", t.renew},
	}
}

// bothCAs returns the original CA and the new one.
func (t *rotation) bothCAs() string {
	trusted, _ := t.before["kubernetes_ca_cert"].(string)
	return trusted + "\n" + string(t.ca)
}

// attempt uses the token that the client has at that moment.
func (t *rotation) attempt() attempt {
	return attempt{what: "the tenant's service account", mount: t.env.A.Mount, role: t.role, jwt: *t.token.Load()}
}

func (t *rotation) login(ctx context.Context) outcome { return t.env.try(ctx, t.attempt()) }

// renew gives the client a new token, as the kubelet does before the old one expires.
func (t *rotation) renew(ctx context.Context) error {
	token, err := t.env.Cluster.Token(ctx, t.env.A.Namespace, t.env.A.ServiceAccount, "", tenancy.ShortestToken)
	if err != nil {
		return err
	}
	t.token.Store(&token)
	return nil
}

// configure writes the original configuration with the given changes.
func (t *rotation) configure(ctx context.Context, changes map[string]any) error {
	data := maps.Clone(t.before)
	delete(data, "token_reviewer_jwt_set")
	maps.Copy(data, changes)
	return t.put(ctx, configPath(t.env.A), data)
}

// setReviewer configures a shared reviewer token that is bound to a Secret with the given name.
func (t *rotation) setReviewer(ctx context.Context, name string) error {
	if name == "first" {
		if err := t.testObjects.account(ctx, t.space, reviewer); err != nil {
			return err
		}
	}
	client := t.env.Cluster.Client.CoreV1()
	anchor, err := client.Secrets(t.space).Create(ctx, &corev1.Secret{Namespace: t.space, Name: name, Labels: runLabels(t.r.ID)}, metav1.CreateOptions{})
	if err != nil {
		return fmt.Errorf("creating the empty Secret %s/%s that a reviewer token is bound to: %w", t.space, name, err)
	}
	token, err := t.env.Cluster.SecretToken(ctx, anchor, reviewer, tenancy.ShortestToken)
	if err != nil {
		return err
	}
	return t.configure(ctx, map[string]any{"token_reviewer_jwt": token})
}

// revoke invalidates a token by deleting the Secret that it is bound to.
func (t *rotation) revoke(ctx context.Context, name string) error {
	secrets := t.env.Cluster.Client.CoreV1().Secrets(t.space)
	_, err := kube.DeleteMarked(ctx, secrets, name, kube.Marks{Labels: runLabels(t.r.ID)})
	return withPrefix("deleting Secret "+t.space+"/"+name+", which a reviewer token is bound to", err)
}

// restored verifies that the configuration equals the original.
func (t *rotation) restored(ctx context.Context) error {
	now, err := readMap(ctx, t.r, configPath(t.env.A))
	if err != nil {
		return err
	}
	return same(configPath(t.env.A), t.before, now)
}

// same compares the data of a path before and after the check.
func same(path string, before, now map[string]any) error {
	for key := range sets.KeySet(before).Union(sets.KeySet(now)) {
		if was, is := fmt.Sprint(before[key]), fmt.Sprint(now[key]); was != is {
			return fmt.Errorf("%s has %s %q after the check, previously %q", path, key, is, was)
		}
	}
	return nil
}

// allSucceeded checks that logins were attempted and none failed.
func allSucceeded(outcomes []outcome) error {
	failed := slices.DeleteFunc(slices.Clone(outcomes), func(o outcome) bool { return o.auth != nil })
	switch {
	case len(outcomes) == 0:
		return errors.New("no login was attempted during the rotation")
	case len(failed) > 0:
		return fmt.Errorf("%d of %d logins at auth/%s failed during the rotation, want none; the first at %s with status %d: %w",
			len(failed), len(outcomes), failed[0].mount, trial.Clock(failed[0].began), failed[0].status(), failed[0].err)
	}
	return nil
}

// slowest returns the duration of the slowest login.
func slowest(outcomes []outcome) (worst time.Duration) {
	for _, o := range outcomes {
		worst = max(worst, o.took)
	}
	return worst
}
