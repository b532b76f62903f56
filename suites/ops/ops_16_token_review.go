package ops

import (
	"errors"
	"strings"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	authorizationv1 "k8s.io/api/authorization/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/clients"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

// cannotReviewTokens is reported by OPS-16 and OPS-28. A run with both lists it as one finding.
var cannotReviewTokens = conformance.Cause{ID: "cannot-review-tokens", Legacy: true, Formerly: report.OtherCause}

var ops16 = conformance.Check{
	ID: "OPS-16", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "Vault can review tokens wherever it needs to",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "Vault has permission to review service account tokens for every Kubernetes auth method that uses this cluster",
	Source:    "bank-vaults#657: after an upgrade, Vault ran under a different service account and all logins failed",
	Observe: "reads the configuration and the roles of each mount; if Vault reviews tokens with its own service account, " +
		"uses SubjectAccessReviews to check that the account can create tokenreviews (system:auth-delegator), " +
		"and get the namespaces that a role selects by label. OPS-28 checks the mounts at which clients review their own tokens",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "Vault lacks permission to review service account tokens",
		Impact:  "All logins through the Kubernetes auth method fail.",
		Fix:     "Bind the service account that reviews tokens to the system:auth-delegator ClusterRole.",
		Example: "kubectl --context CONTEXT create clusterrolebinding vault-token-review --clusterrole=system:auth-delegator " +
			"--serviceaccount=NAMESPACE:ACCOUNT\n",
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
	vault := ownReviewer(r.Target, requirePods(ctx, g, r)[0].Spec)
	var own []clients.Mount
	var paths, others []string
	for _, m := range mounts.All {
		if m.Denied != nil {
			r.Unchecked("auth/"+m.Path, m.Denied)
		} else if why := vault.reviewedElsewhere(m); why != "" {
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
	if !conformance.Observe(accountMay(ctx, r.Target, vault.account, createTokenReviews)) {
		failure = r.Proven(cannotReviewTokens.Errorf("", "all logins at %s fail: %s", strings.Join(paths, ", "), vault.lacksPermission()))
	}
	roles, _ := readAuthRoles(ctx, r, own)
	return errors.Join(failure, checkNamespaceSelectors(ctx, r, vault, roles).Record(r))
})
