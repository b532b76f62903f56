package tenancy

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

const (
	// invalidWithin is how long a token may outlive its owner. The API server caches authentications for ten seconds.
	invalidWithin = 10 * time.Second
	// invalidationTimeout is how long to keep trying a token that should be rejected.
	invalidationTimeout = 3 * invalidWithin
	// invalidationPollInterval is how often it is tried.
	invalidationPollInterval = 250 * time.Millisecond
)

var ten03 = conformance.Check{
	ID: "TEN-03", Area: area, Level: conformance.Must, Concurrency: conformance.OwnPods, Lasting: conformance.TenantEntities,
	Title:     "a deleted workload can no longer log in",
	Assertion: "within 10 s after a pod or service account is deleted in the tenant cluster, its token can no longer log in, regardless of its expiry",
	Source:    "HashiCorp Vault, auth/kubernetes: TokenReview (a role verified by public keys alone does not notice); Kubernetes, bound service account tokens",
	Observe:   "logs in through the ingress to a copy of the tenant's role with a pod-bound token and a service account token, from before the deletion until the first rejection",
	Timeout:   8 * time.Minute,
	Duration:  37 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "Tokens of deleted pods can still log in",
		Impact:  "A stolen token outlives its workload.",
		Fix:     "Validate tokens with the TokenReview API instead of only verifying their signature.",
	},
}

var _ = conformance.Assert(ten03, conformance.Conformance, func(ctx ginkgo.SpecContext, _ Gomega, r *conformance.Case) error {
	env, err := tenants(ctx, r)
	if err != nil {
		return err
	}
	r.By("creating a pod and a service account, each with a token")
	objects := env.testObjects(r)
	namespace := conformance.Observe(objects.namespace(ctx))
	// The pod uses a separate account that is not deleted, because deleting it would also invalidate the pod's token.
	const account, podsAccount = "vaultproof-short-lived", "vaultproof-short-lived-pod"
	conformance.Prepare(errors.Join(objects.account(ctx, namespace, account), objects.account(ctx, namespace, podsAccount)))
	role := conformance.Observe(env.roleBoundTo(ctx, r, env.A, namespace, account, podsAccount))
	helpers := kube.Helpers{Client: objects.client, Namespace: namespace, Purpose: "tenant cluster's test"}
	pod := conformance.Observe(helpers.CreatePod(ctx, gatedPod(namespace, podsAccount, objects.run)))
	podToken := conformance.Observe(env.Cluster.PodToken(ctx, pod, tenancy.ShortestToken))
	accountToken := conformance.Observe(env.Cluster.Token(ctx, namespace, account, "", tenancy.ShortestToken))
	owners := []owner{
		{"pod", podToken, helpers.PodCleanup(pod.Name)},
		{"account", accountToken, func(ctx context.Context) error { return objects.deleteAccount(ctx, namespace, account) }},
	}

	r.By("deleting both, and logging in with their tokens until Vault rejects them")
	results := make([]error, len(owners))
	var wg sync.WaitGroup
	for i, o := range owners { // concurrently, because each takes ten seconds
		wg.Go(func() {
			results[i] = r.Intercept(ctx, func(g Gomega) {
				logins := conformance.Observe(env.loginsAfterDeletion(ctx, r, role, o))
				r.Measure("good_after_"+o.kind+"_ms", float64(logins.outlived().Milliseconds()))
				g.Expect(logins).To(beRejectedInTime(r))
			})
		})
	}
	wg.Wait()
	return trial.JoinErrors(results)
})

// owner is the object that a token is bound to, with a function that deletes it.
type owner struct {
	kind   string
	token  string
	delete func(context.Context) error
}

// gatedPod returns a pod that is never scheduled, so its deletion has no grace period. Its token is valid whether or
// not it runs.
func gatedPod(namespace, account, run string) *corev1.Pod {
	return &corev1.Pod{
		Namespace: namespace, Name: "owner", Labels: runLabels(run),
		Spec: corev1.PodSpec{
			ServiceAccountName: account, AutomountServiceAccountToken: new(false),
			SchedulingGates: []corev1.PodSchedulingGate{{Name: "vaultproof.dev/never"}},
			Containers: []corev1.Container{{
				Name: "none", Image: "vaultproof.invalid/none",
				SecurityContext: &corev1.SecurityContext{
					AllowPrivilegeEscalation: new(false), RunAsNonRoot: new(true),
					Capabilities:   &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
					SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
				},
			}},
		},
	}
}

// loginsAfterDeletion deletes a token's owner, and logs in until the token is rejected or the time runs out.
func (e *Env) loginsAfterDeletion(ctx context.Context, r *conformance.Case, role string, o owner) (*invalidation, error) {
	login := attempt{what: "the token of a " + o.kind, mount: e.A.Mount, role: role, jwt: o.token}
	before, err := e.tryOnce(ctx, login)
	if err != nil {
		return nil, err
	}
	if err := admitted(before, e.A.Policy); err != nil {
		return nil, fmt.Errorf("before the %s was deleted: %w", o.kind, err)
	}
	if err := o.delete(ctx); err != nil {
		return nil, fmt.Errorf("deleting the %s in the tenant cluster: %w", o.kind, err)
	}
	f := &invalidation{kind: o.kind, gone: time.Now()}
	ctx, cancel := context.WithTimeout(ctx, invalidationTimeout)
	defer cancel()
	rejected := func() (bool, error) {
		tried, err := e.tryOnce(ctx, login)
		return err == nil && f.take(tried), conformance.Violation(r.ObservationError(err))
	}
	f.stopped = r.Intercept(ctx, func(g Gomega) {
		g.Eventually(rejected).Within(invalidationTimeout).ProbeEvery(invalidationPollInterval).Should(BeTrue(), context.DeadlineExceeded)
	})
	if ctx.Err() != nil || conformance.IsFailure(f.stopped) { // the time ran out, so the recorded logins determine the result
		return f, nil
	}
	return f, f.stopped
}

// invalidation records the logins with the token of a deleted owner.
type invalidation struct {
	kind    string
	gone    time.Time
	good    time.Time // when the last successful login started, or zero
	over    bool      // a later login was rejected
	silent  error     // why the last login got no definite response, or nil
	stopped error     // why the logins ended without a rejection, or nil
}

// take records a login and reports whether the token has been rejected.
func (f *invalidation) take(o outcome) bool {
	f.silent = nil
	switch {
	case o.auth != nil:
		f.good = o.began
	case o.status() == http.StatusForbidden:
		f.over = true
	default:
		f.silent = errors.Join(fmt.Errorf("Vault neither accepted nor rejected the token of the deleted %s", f.kind), o.err)
	}
	return f.over
}

// outlived returns how long the token was accepted after its owner was deleted.
func (f *invalidation) outlived() time.Duration { return max(0, f.good.Sub(f.gone)) }

// beRejectedInTime succeeds if a token was rejected, and not accepted later than invalidWithin after the deletion.
func beRejectedInTime(r *conformance.Case) OmegaMatcher {
	return conformance.Matcher(func(f *invalidation) error {
		switch inTime := f.outlived() <= invalidWithin; {
		case f.silent != nil:
			return r.ObservationError(f.silent)
		case inTime && f.stopped != nil: // the time ran out during a slow request
			return r.Inconclusive("logins with the token of the deleted %s were neither rejected nor accepted after the time limit: %w", f.kind, f.stopped)
		case inTime && f.over:
			return nil
		}
		return fmt.Errorf("the token of the %s deleted at %s was still accepted at %s, %s later; want 403 within %s",
			f.kind, trial.Clock(f.gone), trial.Clock(f.good), f.outlived().Round(time.Millisecond), invalidWithin)
	})
}
