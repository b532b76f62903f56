package ops

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/clients"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

var (
	loginsFail      = conformance.Cause{ID: "logins-fail", Legacy: true}
	unusedMount     = conformance.Cause{ID: "unused-auth-mount", Risk: conformance.RiskSafeguard, Fix: "Disable the mount, or correct it."}
	foreignAudience = conformance.Cause{ID: "audience-cannot-review", Fix: "Let Vault review tokens with its own token, or remove the role's audience."}
	foreignReviewer = conformance.Cause{
		ID: "own-token-reviews-for-another-cluster", Problem: "Vault sends its own token to another cluster",
		Fix: "Set token_reviewer_jwt to a token of that cluster, or disable_local_ca_jwt=true to review with each client's token.",
	}
	unusableRole = conformance.Cause{
		ID: "unusable-auth-roles", Risk: conformance.RiskSafeguard, Fix: "Delete these roles, or create their ServiceAccounts.",
	}
)

var ops28 = conformance.Check{
	ID: "OPS-28", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "Kubernetes auth is configured for this cluster",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "every Kubernetes auth mount can verify the tokens of its clients",
	Source:    "hashicorp/vault#11953: token_reviewer_jwt was bound to a Vault pod, and all logins failed after that pod was replaced",
	Observe: "compares kubernetes_host, kubernetes_ca_cert, issuer and pem_keys of each mount with this cluster; " +
		"checks that Vault can read the namespaces that a role selects by label, and review a token with its audience; " +
		"warns about a stored token_reviewer_jwt, a mount for another cluster without one, and roles whose ServiceAccounts do not exist. " +
		"On the kind cluster or with --test-logins, it also logs in with a temporary role that grants nothing",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "Clients cannot log in at a Kubernetes auth mount",
		Impact:  "Workloads fail when they start or when their Vault token expires, although Vault looks healthy.",
		Fix:     "Write the mount's configuration again. For the cluster in which Vault runs, set only kubernetes_host: Vault then uses the CA and the token of its own pod, which Kubernetes renews.",
		Example: "vault read auth/MOUNT/config   # the next command resets every setting that you do not repeat\n" +
			"vault write auth/MOUNT/config kubernetes_host=https://kubernetes.default.svc\n",
	},
}

var _ = conformance.Assert(ops28, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("comparing the Kubernetes auth mounts with this cluster")
	walk.RootNamespaceOnly(ctx, r, "Kubernetes auth mounts")
	mounts, err := clients.ReadMounts(ctx, r)
	if err != nil {
		r.Unchecked("the Kubernetes auth mounts", err)
		return nil
	}
	if len(mounts.All) == 0 {
		return r.NotApplicable("no Kubernetes auth mount is configured")
	}
	r.Cover(mounts.Coverage)
	r.Unchecked("which mounts use this cluster", mounts.Cluster.Err)
	applyDefaultIssuer(mounts.All, r.Traits.Version)
	roles, unused := readAuthRoles(ctx, r, mounts.All)
	signer, err := readTokenSigner(ctx, r.Target, mounts.All, roles)
	r.Unchecked("the issuer and the keys of the mounts", err)
	r.Unchecked("the ServiceAccounts of the Kubernetes auth roles", warnAboutUnusableRoles(ctx, r, roles))
	var result assess.Result
	pods, err := r.Pods(ctx)
	if err == nil {
		own := ownReviewer(pods[0].Spec, r.Target.Container)
		warnAboutForeignReviews(r, mounts, own.hasToken)
		result = checkNamespaceSelectors(ctx, r, own, roles)
		result.Add(checkAudiences(ctx, r, own, roles, signer.issuer))
	}
	r.Unchecked("the namespace selectors of the roles", err)
	var remote []string
	matching := 0
	var candidates []clients.Mount
	for _, m := range mounts.All {
		r.Unchecked("auth/"+m.Path, m.Denied)
		defect, warnings := evaluateAuthMount(m, mounts.Cluster, signer, time.Now())
		_ = warnings.RecordAll(r) // it has no defects
		switch {
		case defect != "" && unused[m.Path]:
			r.WarnOf(unusedMount.Of("auth/"+m.Path), "auth/%s has no role, and no client could log in: %s", m.Path, defect)
		case defect != "":
			result.Fail(loginsFail.Of("auth/"+m.Path), "no client can log in at auth/%s: %s", m.Path, defect)
		default:
			candidates = append(candidates, m)
			if m.Location >= clients.External {
				matching++
			} else {
				remote = append(remote, "auth/"+m.Path)
			}
		}
		if m.Reviewer && m.Location != clients.Elsewhere {
			r.Warn("%s, and so does the token's expiry; configure the mount without token_reviewer_jwt, "+
				"so that Vault uses the token of its own pod", m.ReviewerRisk())
		}
	}
	_ = r.Proven(result.Err()) // the logins may use up the check's time
	if r.MayLogIn() {
		r.By("logging in with a temporary role")
		result.Add(failedLogins(ctx, r, mounts.All, candidates, unused))
	}
	g.Expect(result).To(haveNoDefects(r))
	if len(remote) > 0 {
		r.Omit("%s, whose kubernetes_host is not an address of this cluster", clients.List(remote, ", "))
	}
	if matching == 0 {
		return r.NotApplicable("no Kubernetes auth mount that is in use has an address of this cluster as its kubernetes_host")
	}
	return nil
})

// warnAboutForeignReviews finds the mounts at which Vault presents its pod's token to the API server of another cluster.
// That is no proof of a defect, because the host can be a proxy for this cluster, or trust its tokens.
func warnAboutForeignReviews(r *conformance.Case, mounts clients.Mounts, ownToken bool) {
	for _, m := range mounts.All {
		usesOwnToken := ownToken && m.ReviewerKnown && !m.Reviewer && !m.NoLocalCredentials
		// Without kubernetes_ca_cert, Vault trusts only this cluster's CA, and the host may be any address of this cluster.
		if !usesOwnToken || m.Location != clients.Elsewhere || mounts.Cluster.Err != nil {
			continue
		}
		r.WarnOf(foreignReviewer.Of("auth/"+m.Path), "auth/%s is for another cluster but has no reviewer token (token_reviewer_jwt), "+
			"so Vault sends it the token of its own pod; that cluster rejects it, which fails every login, and could use it here", m.Path)
	}
}

// failedLogins logs in at the mounts, and describes the candidates that provably reject a valid token.
func failedLogins(ctx context.Context, r *conformance.Case, all, candidates []clients.Mount, unused map[string]bool) (result assess.Result) {
	logins, err := clients.SharedLogins(ctx, r, all)
	var statuses []clients.Status
	if err == nil {
		statuses, err = confirmed(func() ([]clients.Status, error) { return logins.Test(ctx) })
	}
	if err != nil {
		r.Unchecked("logins", err)
		return result
	}
	for i, status := range statuses {
		m := logins.Mounts[i]
		switch {
		case status.State == clients.Working, !slices.ContainsFunc(candidates, func(c clients.Mount) bool { return c.Path == m.Path }):
		case unused[m.Path], !rejectionIsProof(ctx, r, m):
			r.NotTested("a test login did not succeed: %s", status)
		case status.State != clients.Broken:
			r.Unchecked("the "+status.Client, errors.New(status.Detail))
		case m.Reviewer:
			result.Fail(loginsFail.Of("auth/"+m.Path), "%s for a valid token; its token_reviewer_jwt may have expired, or belong to a deleted pod or ServiceAccount", status)
		default:
			result.Fail(loginsFail.Of("auth/"+m.Path), "%s for a valid token; Vault's log has the reason at level debug", status)
		}
	}
	return result
}

// confirmed repeats a test that found a broken client, so that one lost request is no finding.
func confirmed(test func() ([]clients.Status, error)) ([]clients.Status, error) {
	first, err := test()
	if err != nil || !slices.ContainsFunc(first, func(s clients.Status) bool { return s.State == clients.Broken }) {
		return first, err
	}
	second, err := test()
	for i, s := range second {
		if s.State == clients.Broken && first[i].State != clients.Broken {
			second[i] = first[i]
		}
	}
	return second, err
}

// rejectionIsProof is false if the mount's real clients could log in although the test cannot, or if OPS-16 reports the cause.
func rejectionIsProof(ctx context.Context, r *conformance.Case, m clients.Mount) bool {
	if m.Location == clients.SameCA || m.Issuer == clients.LegacyIssuer || !m.ReviewerKnown {
		return false
	}
	if m.Reviewer {
		return true
	}
	pods, err := r.Target.Pods(ctx)
	if err == nil && len(pods) == 0 {
		err = errors.New("no Vault pod was found")
	}
	if r.Unchecked("whether Vault has a token to review logins with", err); err != nil || !hasOwnToken(pods[0].Spec, r.Target.Container) {
		return false // clients review their own tokens
	}
	allowed, err := mayReview(ctx, r.Target, cmp.Or(pods[0].Spec.ServiceAccountName, "default"))
	return err != nil || allowed || m.Location != clients.Internal || !r.Runs(ops16.ID)
}
