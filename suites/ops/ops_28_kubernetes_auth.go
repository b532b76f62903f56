package ops

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/types"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/clients"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

var (
	loginsFail  = conformance.Cause{ID: "logins-fail", Legacy: true}
	unusedMount = conformance.Cause{
		ID: "unused-auth-mount", Risk: conformance.RiskSafeguard,
		Fix: "Disabling the mount revokes the tokens that it has issued, and their leases. Disable it if none is in use, or else correct it.",
	}
	foreignAudience = conformance.Cause{
		ID:  "audience-cannot-review",
		Fix: "Let the clients request tokens that have both the role's audience and that of the API server.",
	}
	clientCannotReview = conformance.Cause{
		ID: "client-cannot-review", Problem: "Clients lack permission to review their own tokens, so they cannot log in",
		Fix: "Bind each ServiceAccount that logs in to the ClusterRole system:auth-delegator: kubectl --context CONTEXT " +
			"create clusterrolebinding NAME --clusterrole=system:auth-delegator --serviceaccount=NAMESPACE:ACCOUNT",
	}
	foreignReviewer = conformance.Cause{
		ID: "own-token-reviews-for-another-cluster", Problem: "Vault sends its own token to another cluster",
		Fix: "Set token_reviewer_jwt to a token of that cluster, or disable_local_ca_jwt=true to review with each client's token.",
	}
	unusableRole = conformance.Cause{
		ID: "unusable-auth-roles", Risk: conformance.RiskSafeguard,
		Fix: "Deleting a role ends the renewal of its tokens. Delete these roles if none is in use, or create their ServiceAccounts.",
	}
)

var ops28 = conformance.Check{
	ID: "OPS-28", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "Kubernetes auth is configured for this cluster",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "clients can log in at every Kubernetes auth mount of this cluster",
	Source:    "hashicorp/vault#11953: token_reviewer_jwt was bound to a Vault pod, and all logins failed after that pod was replaced",
	Observe: "compares kubernetes_host, kubernetes_ca_cert, issuer and pem_keys of each mount with this cluster and with the credentials in Vault's container; " +
		"uses SubjectAccessReviews to check that Vault's service account can create tokenreviews or, if clients review their own tokens, the ServiceAccounts of each role; " +
		"checks that Vault can read the namespaces that a role selects by label, and review a token with its audience; " +
		"warns about a stored token_reviewer_jwt, a mount for another cluster without one, and roles whose ServiceAccounts do not exist. " +
		"On the kind cluster or with --test-logins, it also logs in with a temporary role that grants nothing. " +
		"It passes only if a permission or that login shows that a client can log in, so without the login, a mount with a token_reviewer_jwt is not tested",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "Clients cannot log in at a Kubernetes auth mount",
		Impact:  "Workloads fail when they start or when their Vault token expires, although Vault looks healthy.",
		Fix:     clients.ReconfigureFix,
		Example: clients.ReconfigureExample,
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
	c := loginCheck{r: r, canLogIn: map[string]bool{}, reviews: map[types.NamespacedName]bool{}}
	c.roles, c.unused = readAuthRoles(ctx, r, mounts.All)
	signer, err := readTokenSigner(ctx, r.Target, mounts.All, c.roles)
	r.Unchecked("the issuer and the keys of the mounts", err)
	c.accounts = listAccounts(ctx, r, c.roles)
	if unusable := unusableRoles(c.roles, c.accounts); len(unusable) > 0 {
		r.WarnOf(unusableRole, "these roles are bound only to ServiceAccounts that do not exist: %s", clients.List(unusable, ", "))
	}
	pods, err := r.Pods(ctx)
	r.Unchecked("the Kubernetes credentials in Vault's container", err)
	if len(pods) > 0 {
		c.own = ownReviewer(r.Target, pods[0].Spec)
	}
	warnAboutForeignReviews(r, mounts, c.own)
	c.Add(checkNamespaceSelectors(ctx, r, c.own, c.roles), checkAudiences(ctx, r, c.own, c.roles, signer.issuer))
	for _, m := range mounts.All {
		c.checkMount(ctx, m, mounts.Cluster, signer)
	}
	_ = r.Proven(c.Err()) // the logins may use up the check's time
	if r.MayLogIn() {
		r.By("logging in with a temporary role")
		c.logIn(ctx, mounts.All)
	}
	g.Expect(c.Result).To(haveNoDefects(r))
	return c.conclude()
})

// loginCheck collects the evidence of whether clients can log in.
type loginCheck struct {
	assess.Result
	r        *conformance.Case
	own      reviewer
	roles    []boundRole
	accounts []types.NamespacedName
	// candidates are the mounts without a defect in their configuration.
	candidates []clients.Mount
	// unused and canLogIn are by the path of the mount.
	unused, canLogIn map[string]bool
	// reviews caches mayReview.
	reviews map[types.NamespacedName]bool
}

func (c *loginCheck) mayReview(ctx context.Context, account types.NamespacedName) (bool, error) {
	if allowed, known := c.reviews[account]; known {
		return allowed, nil
	}
	allowed, err := accountMay(ctx, c.r.Target, account, createTokenReviews)
	if err == nil {
		c.reviews[account] = allowed
	}
	return allowed, err
}

// loginsFailAt omits the check's example, which needs a token in Vault's container, unless there is one.
func (c *loginCheck) loginsFailAt(m clients.Mount) conformance.Cause {
	cause := loginsFail.Of("auth/" + m.Path)
	if c.own.token != vaultToken {
		cause.Fix = ops28.Remediation.Fix
	}
	return cause
}

// checkMount evaluates the configuration of a mount, and the permissions of the accounts that review its tokens.
func (c *loginCheck) checkMount(ctx context.Context, m clients.Mount, cluster clients.Cluster, signer tokenSigner) {
	c.Unchecked("auth/"+m.Path, m.Denied)
	if m.Reviewer && m.Location != clients.Elsewhere {
		c.WarnOf(conformance.Cause{Fix: "To remove token_reviewer_jwt, write the configuration again. " + clients.ReconfigureFix},
			"%s, and so does the token's expiry", m.ReviewerRisk())
	}
	defect, doubts := evaluateAuthMount(m, cluster, signer, time.Now())
	c.Add(doubts)
	defect = cmp.Or(defect, c.own.missingCredential(m))
	cause, permitted := c.loginsFailAt(m), false
	switch token := c.own.tokenFor(m); {
	case defect != "" || m.Location < clients.External:
	case token == vaultToken:
		allowed, err := c.mayReview(ctx, c.own.account)
		c.Unchecked("the permissions of Vault's service account", err)
		permitted = allowed
		if err == nil && !allowed {
			cause, defect = cannotReviewTokens, c.own.lacksPermission()
			cause.Fix = ops16.Remediation.Fix
		}
	case token == clientToken:
		var result assess.Result
		result, permitted = checkClientReviews(m, c.roles, c.accounts, func(account types.NamespacedName) (bool, error) {
			return c.mayReview(ctx, account)
		})
		c.Add(result)
	}
	switch {
	case defect != "" && c.unused[m.Path]:
		c.WarnOf(unusedMount.Of("auth/"+m.Path), "auth/%s has no role, and no client could log in: %s", m.Path, defect)
	case defect != "":
		c.Fail(cause, "no client can log in at auth/%s: %s", m.Path, defect)
	default:
		c.candidates = append(c.candidates, m)
		c.canLogIn[m.Path] = permitted && len(doubts.Warnings) == 0
	}
}

// conclude returns the result if no defect was found.
func (c *loginCheck) conclude() error {
	var remote, untested []string
	passed := false
	for _, m := range c.candidates {
		switch {
		case m.Location < clients.External:
			remote = append(remote, "auth/"+m.Path)
		case c.canLogIn[m.Path]:
			passed = true
		case c.unused[m.Path]:
			c.r.Omit("auth/%s, which has no role", m.Path)
		default:
			untested = append(untested, "auth/"+m.Path)
		}
	}
	if len(remote) > 0 {
		c.r.Omit("%s, whose kubernetes_host is not an address of this cluster", clients.List(remote, ", "))
	}
	if len(untested) > 0 {
		c.r.NotTested("nothing shows that a client can log in at %s: run `vaultproof certify --profile smoke` with "+
			"--test-logins, or with a login probe in the target file", clients.List(untested, ", "))
	}
	switch {
	case passed:
		return nil
	case len(untested) > 0:
		return c.r.NotApplicable("no defect was found at %s, which does not prove that a client can log in", clients.List(untested, ", "))
	}
	return c.r.NotApplicable("no Kubernetes auth mount that is in use has an address of this cluster as its kubernetes_host")
}

// warnAboutForeignReviews finds the mounts at which Vault presents its pod's token to the API server of another cluster.
// That is no proof of a defect, because the host can be a proxy for this cluster, or trust its tokens.
func warnAboutForeignReviews(r *conformance.Case, mounts clients.Mounts, own reviewer) {
	for _, m := range mounts.All {
		// Without kubernetes_ca_cert, Vault trusts only this cluster's CA, and the host may be any address of this cluster.
		if own.tokenFor(m) != vaultToken || m.Location != clients.Elsewhere || mounts.Cluster.Err != nil {
			continue
		}
		r.WarnOf(foreignReviewer.Of("auth/"+m.Path), "auth/%s is for another cluster but has no reviewer token (token_reviewer_jwt), "+
			"so Vault sends it the token of its own pod; that cluster rejects it, which fails every login, and could use it here", m.Path)
	}
}

// logIn logs in at the mounts, and reports the candidates that provably reject a valid token.
func (c *loginCheck) logIn(ctx context.Context, all []clients.Mount) {
	logins, err := clients.SharedLogins(ctx, c.r, all)
	var statuses []clients.Status
	if err == nil {
		statuses, err = confirmed(func() ([]clients.Status, error) { return logins.Test(ctx) })
	}
	if err != nil {
		c.Unchecked("logins", err)
		return
	}
	for i, status := range statuses {
		m := logins.Mounts[i]
		token := c.own.tokenFor(m)
		// Otherwise the mount's real clients could log in although the test cannot.
		isProof := (token == storedToken || token == vaultToken) && m.Location != clients.SameCA && m.Issuer != clients.LegacyIssuer
		switch {
		case !slices.ContainsFunc(c.candidates, func(other clients.Mount) bool { return other.Path == m.Path }):
		case status.State == clients.Working:
			c.canLogIn[m.Path] = true
		case c.unused[m.Path], !isProof:
			c.NotTested("a test login did not succeed: %s", status)
		case status.State != clients.Broken:
			c.Unchecked("the "+status.Client, errors.New(status.Detail))
		case m.Reviewer:
			c.Fail(c.loginsFailAt(m), "%s for a valid token; its token_reviewer_jwt may have expired, or belong to a deleted pod or ServiceAccount", status)
		default:
			c.Fail(c.loginsFailAt(m), "%s for a valid token; Vault's log has the reason at level debug", status)
		}
	}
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
