package bootstrap

import (
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

var (
	validRootToken = conformance.Cause{ID: "root-token", Legacy: true}
	// ownRootToken is only a warning, because the user chose to run with it.
	ownRootToken = conformance.Cause{
		ID: "own-root-token", KeepsTitle: true,
		Problem: "The token of this run is a root token that never expires",
		Fix: "Revoking it also revokes the leases that it created. Give administrators another login, and then run " +
			"`vault token revoke -mode=orphan ROOT_TOKEN`, which keeps its child tokens.",
	}
	suspectedRootToken = conformance.Cause{
		ID:      "suspected-root-token",
		Problem: "A root token may exist outside the sample of tokens",
		Fix: "A tidy reads every token, which slows a busy Vault. At a quiet time, run `vault write -f " +
			"auth/token/tidy` to remove stale accessors, and then run the check again.",
	}
)

var boot08 = conformance.Check{
	ID: "BOOT-08", Area: area, Level: conformance.Must,
	Title:     "no valid token has the root policy",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick | conformance.ProfileAudit,
	Assertion: "no valid token has the root policy",
	Source:    `Vault production hardening, "Avoid root tokens"`,
	Observe: "lists auth/token/accessors and calls auth/token/lookup-accessor for each, or for a sample of 2000; the token that requests the list must appear in it. " +
		"After a sample, compares the numbers of tokens and token leases, and looks up as many as 100,000 more if there are more tokens than leases; it is inconclusive if that does not suffice. " +
		"That can miss a root token if it has a TTL, clients log in meanwhile, or the leases are sampled too. " +
		"The token of the run is only a warning, if it is a root token that never expires. " +
		"On the hardened stack, a root token that was generated in the last 12 minutes may be that of a key rotation, and makes the check inconclusive",
	Timeout: 15 * time.Minute, // enough for maxSearched lookups
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "Valid tokens have the root policy",
		Impact:  "Anyone who finds one has unlimited access to Vault, with no expiry.",
		Fix: "Revoking a root token by its accessor also revokes its child tokens and their leases. If you have the " +
			"token, `vault token revoke -mode=orphan ROOT_TOKEN` keeps them. Otherwise, give their clients orphan " +
			"tokens before you run `vault token revoke -accessor ACCESSOR`. Both commands revoke the leases and " +
			"batch tokens that the root token itself created. First make sure that administrators can log in another " +
			"way.",
	},
}

var _ = conformance.Explain(boot08, ownRootToken, suspectedRootToken)

var _ = conformance.Assert(boot08, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("searching the valid tokens for the root policy")
	walk.RootNamespaceOnly(ctx, r, "tokens")
	sample, err := walk.Tokens(ctx, r)
	var search rootSearch
	if err == nil {
		search = newRootSearch(sample)
		if len(search.roots) > 0 || search.sampled() {
			err = walk.ReadTokens(ctx, r, func(c *api.Client) error { return search.complete(ctx, c, r.Rand, maxSearched) })
		}
	}
	switch {
	case target.Denied(err) && (r.Target.HasToken() || r.Target.ReadsOnly()): // a skipped check would let an audit pass without any access to Vault
		return r.Inconclusive("cannot list the tokens of this Vault, so pass a token with the policy in deploy/audit/policy.hcl: %v", err)
	case target.Denied(err):
		return r.Skip("cannot list the tokens of this Vault: %v", err)
	}
	conformance.Prepare(err)
	r.Measure("tokens_total", float64(len(sample.Accessors)))
	r.Cover(search.coverage)
	if sample.Own.Root() && r.Target.HasAdminToken() { // a token that the run generated is already revoked
		r.PassesAs("no token except this run's has the root policy")
	}
	if permanentRoot(sample.Own) {
		r.WarnOf(ownRootToken, "the token supplied for this run is a root token that never expires: revoke it after the run")
	}
	found := len(search.roots)
	if r.Target.SidecarContainer != "" {
		search.roots = slices.DeleteFunc(search.roots, mayBeRotating)
	}
	switch {
	case found > 0 && len(search.roots) == 0:
		return r.Inconclusive("a root token was generated in the last %.0f minutes, so a key rotation may be using it: "+
			"do not revoke it, and run the check again after the rotation has ended", rotationTime.Minutes())
	case found == 0 && search.suspected > 0 && search.sampled():
		r.WarnOf(suspectedRootToken, "a stale accessor or a root token exists outside the sample: "+
			"the number of other tokens with no lease or no expiry is %d", search.suspected)
		return r.Inconclusive("the leases indicate a root token, but none was found in %d of %d tokens",
			search.coverage.Checked, search.coverage.Total)
	}
	g.Expect(search).To(findNoRootToken())
	return nil
})

// rotationTime is how long the sidecar's key rotation may hold its root token. It waits up to 10 minutes for Vault to
// delete the upgrade key.
const rotationTime = 12 * time.Minute

// mayBeRotating reports whether a token may be that of a running key rotation, which revokes it at the end.
func mayBeRotating(t walk.Token) bool {
	return t.Path == generatedRootPath && time.Since(t.Created) < rotationTime
}

// permanentRoot distinguishes a user's root token from one that a run generates, which expires.
func permanentRoot(t walk.Token) bool { return t.Root() && t.Expires.IsZero() }

// findNoRootToken evaluates a search. The list of accessors proves nothing unless it includes the token that requested it.
func findNoRootToken() OmegaMatcher {
	return conformance.Matcher(func(s rootSearch) error {
		var found []error
		for _, t := range s.roots {
			cause := validRootToken.Of(t.DisplayName + " " + t.Created.UTC().Format(time.RFC3339))
			cause.Fix = s.describeChildren() + " " + boot08.Remediation.Fix
			found = append(found, cause.Errorf("", "%q with accessor %s, created at %s by %s", t.DisplayName, t.Accessor, t.Created.Format(time.RFC3339), t.Path))
		}
		switch own := s.sample.Own.Accessor; {
		case len(found) > 0:
			return fmt.Errorf("%d of %d valid tokens have the root policy (%w), want none other than the token used by this check (production hardening, \"Avoid root tokens\")",
				len(found), s.coverage.Checked, conformance.Join("; ", found...))
		case !slices.Contains(s.sample.Accessors, own):
			return fmt.Errorf("%w: the list of %d tokens does not include the token that requested it", errNoEvidence, len(s.sample.Accessors))
		}
		return nil
	})
}
