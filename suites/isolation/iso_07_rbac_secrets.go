package isolation

import (
	"context"
	"slices"

	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

// maxSecrets is the number of Secrets above which reviewSecrets samples them. Each takes one access review.
const maxSecrets = 200

// reviewSecrets reviews whether the service account may read each Secret in Vault's namespace that its pods do not use.
// RBAC matches a rule with resourceNames only to a review that names one. It does nothing if reviews show that the
// account may read all Secrets.
func reviewSecrets(ctx context.Context, r *conformance.Case, account string, spec corev1.PodSpec, reviews []accessReview) ([]accessReview, error) {
	t := r.Target
	get := authorizationv1.ResourceAttributes{Namespace: t.Namespace, Verb: "get", Resource: "secrets"}
	if slices.ContainsFunc(reviews, func(a accessReview) bool { return a.allowed && a.ResourceAttributes == get }) {
		return nil, nil
	}
	used := podspec.SecretNames(spec)
	var all []accessRequest
	listed, err := walk.List(ctx, "Secrets in namespace "+t.Namespace, t.Client.CoreV1().Secrets(t.Namespace).List, metav1.ListOptions{Limit: 50}, func(s *corev1.Secret) error {
		if !slices.Contains(used, s.Name) {
			get.Name = s.Name
			all = append(all, accessRequest{ResourceAttributes: get})
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	single, coverage, err := walk.Sample(ctx, r.Rand, listed.What, all, maxSecrets, func(ctx context.Context, q accessRequest) (accessReview, error) {
		return reviewAccess(ctx, t, account, q)
	})
	coverage.Total += listed.Total - listed.Checked
	r.Cover(coverage)
	return single, err
}
