package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	authenticationv1 "k8s.io/api/authentication/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/clients"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

var ops16 = conformance.Check{
	ID: "OPS-16", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "Vault can review tokens wherever it needs to",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "Vault has permission to review service account tokens for every Kubernetes auth method that uses this cluster",
	Source:    "bank-vaults#657: after an upgrade, Vault ran under a different service account and all logins failed",
	Observe: "reads the configuration and the roles of each mount; if Vault reviews tokens with its own service account, " +
		"uses SubjectAccessReviews to check that the account can create tokenreviews (system:auth-delegator), " +
		"and get the namespaces that a role selects by label",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "Vault lacks permission to review service account tokens",
		Impact:  "All logins through the Kubernetes auth method fail.",
		Fix:     "Bind the service account that reviews tokens to the system:auth-delegator ClusterRole.",
		Example: "kubectl create clusterrolebinding vault-token-review --clusterrole=system:auth-delegator --serviceaccount=NAMESPACE:vault\n",
	},
}

var _ = conformance.Assert(ops16, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("finding the mounts that review tokens with Vault's service account")
	walk.RootNamespaceOnly(ctx, r, "Kubernetes auth mounts")
	mounts := conformance.Observe(clients.ReadMounts(ctx, r))
	r.Measure("kubernetes_mounts_total", float64(len(mounts.All)))
	r.Cover(mounts.Coverage)
	r.Unchecked("which mounts use this cluster", mounts.Cluster.Err)
	if len(mounts.All) == 0 {
		return r.NotApplicable("no Kubernetes auth mount is configured")
	}
	vault := ownReviewer(requirePods(ctx, g, r)[0].Spec, r.Target.Container)
	var own []clients.Mount
	var paths, others []string
	for _, m := range mounts.All {
		if m.Denied != nil {
			r.Unchecked("auth/"+m.Path, m.Denied)
		} else if why := reviewedElsewhere(m, vault.hasToken); why != "" {
			others = append(others, "auth/"+m.Path+" ("+why+")")
		} else {
			own, paths = append(own, m), append(paths, "auth/"+m.Path)
		}
	}
	if len(own) == 0 {
		return r.NotApplicable("no mount is known to review tokens with Vault's service account: %s", clients.List(others, ", "))
	}
	if len(others) > 0 {
		r.Omit("%s", clients.List(others, ", "))
	}

	r.By("reviewing the permissions of that account")
	review := target.Permission{Verb: "create", Group: authorizationv1.GroupName, Resource: "subjectaccessreviews"}
	if err := r.Requires(ctx, "the permissions of Vault's service account", review); err != nil {
		return err
	}
	var failure error
	if !conformance.Observe(mayReview(ctx, r.Target, vault.account)) {
		failure = r.Proven(fmt.Errorf("all logins at %s fail: Vault reviews tokens with its own service account %s/%s, "+
			"which lacks permission to create tokenreviews; bind that account to the ClusterRole system:auth-delegator",
			strings.Join(paths, ", "), r.Target.Namespace, vault.account))
	}
	roles, _ := readAuthRoles(ctx, r, own)
	return errors.Join(failure, checkNamespaceSelectors(ctx, r, vault, roles).Record(r))
})

// reviewer is the service account of the Vault pods, with which a mount reviews tokens by default.
type reviewer struct {
	account  string
	hasToken bool
}

func ownReviewer(spec corev1.PodSpec, container string) reviewer {
	return reviewer{cmp.Or(spec.ServiceAccountName, "default"), hasOwnToken(spec, container)}
}

// reviewedElsewhere explains why a mount does not review tokens with Vault's own service account in this cluster.
// It returns "" if the mount does.
func reviewedElsewhere(m clients.Mount, ownToken bool) string {
	switch {
	case m.Location != clients.Internal:
		return "the mount uses the API server " + m.Host
	case !m.ReviewerKnown:
		return "this Vault version does not report whether token_reviewer_jwt is set"
	case m.Reviewer:
		return "the mount uses a token_reviewer_jwt, which cannot be read back"
	case m.NoLocalCredentials || !ownToken:
		return "the mount uses each client's own token for the review"
	default:
		return ""
	}
}

// ownTokenPath is where the kubelet puts the token of a pod's service account.
const ownTokenPath = "/var/run/secrets/kubernetes.io/serviceaccount"

// hasOwnToken reports whether a container of a running pod mounts its service account token.
func hasOwnToken(spec corev1.PodSpec, container string) bool {
	v := target.VolumeAt(spec, container, ownTokenPath)
	return v != nil && v.Projected != nil &&
		slices.ContainsFunc(v.Projected.Sources, func(s corev1.VolumeProjection) bool { return s.ServiceAccountToken != nil })
}

// mayReview reports whether a service account in Vault's namespace can create TokenReviews.
func mayReview(ctx context.Context, t *target.Target, account string) (bool, error) {
	return accountMay(ctx, t, account,
		authorizationv1.ResourceAttributes{Verb: "create", Group: authenticationv1.GroupName, Resource: "tokenreviews"})
}

// accountMay reports whether a service account in Vault's namespace has a permission.
func accountMay(ctx context.Context, t *target.Target, account string, action authorizationv1.ResourceAttributes) (bool, error) {
	review, err := kube.ReviewAccess(ctx, t.Client, t.Namespace, account, action)
	if err != nil {
		return false, fmt.Errorf("checking whether service account %s/%s can %s %s: %w",
			t.Namespace, account, action.Verb, action.Resource, err)
	}
	return review.Status.Allowed, nil
}
