package tenancy

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/onsi/ginkgo/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/tenancy"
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
	ID: "TEN-03", Area: area, Level: conformance.Must, Manner: conformance.OwnPods,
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

var _ = conformance.It(ten03, conformance.Conformance, func(ctx ginkgo.SpecContext, r *conformance.Case) error {
	env, err := tenants(ctx, r)
	if err != nil {
		return err
	}
	g := env.testObjects(r)
	namespace, err := g.namespace(ctx)
	if err != nil {
		return r.ObservationError(err)
	}
	// The pod uses a separate account that is not deleted, because deleting it would also invalidate the pod's token.
	const account, podsAccount = "vaultproof-short-lived", "vaultproof-short-lived-pod"
	if err := errors.Join(g.account(ctx, namespace, account), g.account(ctx, namespace, podsAccount)); err != nil {
		return r.ObservationError(err)
	}
	role, err := env.roleBoundTo(ctx, r, env.A, namespace, account, podsAccount)
	if err != nil {
		return r.ObservationError(err)
	}
	pod, err := g.gated(ctx, namespace, podsAccount)
	if err != nil {
		return r.ObservationError(err)
	}
	ofPod, err := env.Cluster.PodToken(ctx, pod, tenancy.ShortestToken)
	if err != nil {
		return r.ObservationError(err)
	}
	ofAccount, err := env.Cluster.Token(ctx, namespace, account, "", tenancy.ShortestToken)
	if err != nil {
		return r.ObservationError(err)
	}
	owners := []owner{
		{"pod", ofPod, func(ctx context.Context) error {
			return g.client.CoreV1().Pods(namespace).Delete(ctx, pod.Name, metav1.DeleteOptions{GracePeriodSeconds: new(int64)})
		}},
		{"account", ofAccount, func(ctx context.Context) error { return g.deleteAccount(ctx, namespace, account) }},
	}
	verdicts := make([]error, len(owners))
	var wg sync.WaitGroup
	for i, owner := range owners { // concurrently, because each takes ten seconds
		wg.Go(func() { verdicts[i] = env.outlives(ctx, r, role, owner) })
	}
	wg.Wait()
	return trial.JoinErrors(verdicts)
})

// owner is the object that a token is bound to, with a function that deletes it.
type owner struct {
	kind   string
	token  string
	delete func(context.Context) error
}

// gated creates a pod that is never scheduled. Its token is valid whether or not it runs.
func (g *testObjects) gated(ctx context.Context, namespace, account string) (*corev1.Pod, error) {
	yes, no := true, false
	pod := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "owner", Labels: runLabels(g.run)},
		Spec: corev1.PodSpec{
			ServiceAccountName: account, AutomountServiceAccountToken: &no,
			SchedulingGates: []corev1.PodSchedulingGate{{Name: "vaultproof.dev/never"}},
			Containers: []corev1.Container{{
				Name: "none", Image: "vaultproof.invalid/none",
				SecurityContext: &corev1.SecurityContext{
					AllowPrivilegeEscalation: &no, RunAsNonRoot: &yes,
					Capabilities:   &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
					SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
				},
			}},
		},
	}
	made, err := g.client.CoreV1().Pods(namespace).Create(ctx, pod, metav1.CreateOptions{})
	if err != nil {
		return nil, fmt.Errorf("creating pod %s/%s in the tenant cluster: %w", namespace, pod.Name, err)
	}
	return made, nil
}

// outlives deletes a token's owner and checks how long the token is still accepted.
func (e *Env) outlives(ctx context.Context, r *conformance.Case, role string, o owner) error {
	login := attempt{what: "the token of a " + o.kind, mount: e.A.Mount, role: role, jwt: o.token}
	before, err := e.tryOnce(ctx, login)
	if err != nil {
		return r.ObservationError(err)
	}
	if err := admitted(before, e.A.Policy); err != nil {
		return r.ObservationError(fmt.Errorf("before the %s was deleted: %w", o.kind, err))
	}
	if err := o.delete(ctx); err != nil {
		return r.ObservationError(fmt.Errorf("deleting the %s in the tenant cluster: %w", o.kind, err))
	}
	f := invalidation{kind: o.kind, gone: time.Now()}
	limit, cancel := context.WithTimeout(ctx, invalidationTimeout)
	defer cancel()
	err = wait.PollUntilContextCancel(limit, invalidationPollInterval, true, func(ctx context.Context) (bool, error) {
		tried, err := e.tryOnce(ctx, login)
		if err != nil {
			return false, r.ObservationError(err)
		}
		return f.take(tried), nil
	})
	if err != nil && limit.Err() == nil {
		return err
	}
	r.Measure("good_after_"+o.kind+"_ms", float64(f.outlived().Milliseconds()))
	if f.silent != nil && err != nil {
		return r.ObservationError(f.silent)
	}
	if err != nil && f.outlived() <= invalidWithin { // the time ran out during a slow request
		return r.ObservationError(fmt.Errorf("logins with the token of the deleted %s were neither rejected nor accepted after the time limit: %w", o.kind, err))
	}
	return f.judge()
}

// invalidation records the logins with the token of a deleted owner.
type invalidation struct {
	kind   string
	gone   time.Time
	good   time.Time // when the last successful login started, or zero
	over   bool      // a later login was rejected
	silent error     // why the last login got no definite response, or nil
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

func (f *invalidation) judge() error {
	if f.over && f.outlived() <= invalidWithin {
		return nil
	}
	return fmt.Errorf("the token of the %s deleted at %s was still accepted at %s, %s later; want 403 within %s",
		f.kind, clock(f.gone), clock(f.good), f.outlived().Round(time.Millisecond), invalidWithin)
}
