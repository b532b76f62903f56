package ops

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/expiry"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/restart"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/sidecar"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

var ops32 = conformance.Check{
	ID: "OPS-32", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "no token known to be in use is about to expire",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "no token that is known to be in use has expired or is about to",
	Source:    "mojaloop/project#4309: a consumer's manually created token could not be renewed and expired",
	Observe: "looks up the tokens that were created without a login, the token of this run and AppRole secret IDs, and warns 30 days before one expires; reads whether the transit seal renews its token; fails 7 days before a named token or the last secret ID of a role ends, and if vaultproof's sidecar reports an expired token. " +
		"It ignores login tokens, whose clients can log in again, short-lived credentials (under 10 minutes to a day, by kind), and more than 10 identical ones, which a program issues. " +
		"The token of this run gets only a warning, 7 days before its end. The end date of a transit seal's token is stored in the other Vault, so it is not shown",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "A token that is in use has expired or is about to",
		Impact:  "Its consumer loses access to Vault, while Vault itself stays healthy.",
		Fix: "A periodic token expires after one period unless its consumer renews it, and the leases of the old " +
			"token end with that token. Where possible, let the consumer log in with the Kubernetes auth method. " +
			"Otherwise give it a new token, and then revoke the old one with -mode=orphan, which keeps its child " +
			"tokens.",
		Example: `vault token create -orphan -period=24h -policy=POLICY -display-name=CONSUMER
vault token revoke -mode=orphan OLD_TOKEN   # once the consumer uses the new token, and has new leases
`,
	},
}

var _ = conformance.Assert(ops32, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("looking up tokens and AppRole secret IDs")
	walk.RootNamespaceOnly(ctx, r, "tokens and AppRole secret IDs")
	var result assess.Result
	now := time.Now()
	sample, sampleErr := walk.Tokens(ctx, r)
	result.Unchecked("when tokens expire", sampleErr)
	result.Cover(sample.Coverage)
	tokens := slices.DeleteFunc(slices.Clone(sample.Tokens), func(t walk.Token) bool { return t.Accessor == sample.Own.Accessor })
	var maxTTL time.Duration
	var secretIDs assess.Result
	err := walk.Read(ctx, r, func(c *api.Client) (err error) {
		reader := expiry.Reader{Client: c, Rand: r.Rand, Now: now}
		secretIDs = reader.SecretIDs(ctx)
		if sampleErr != nil {
			return nil
		}
		maxTTL, err = reader.MaxTokenTTL(ctx)
		result.Unchecked("when renewable tokens reach the max TTL of the token auth method", err)
		if sample.Coverage.Checked < sample.Coverage.Total {
			missed, err := reader.UnsampledTokens(ctx, append(slices.Clone(tokens), sample.Own))
			result.Unchecked("the tokens outside the sample", err)
			tokens = append(tokens, missed...)
		}
		return nil
	})
	result.Unchecked("AppRole secret IDs", err)
	r.By("evaluating when the tokens in use expire")
	var status sidecar.Status
	if r.Target.SidecarContainer != "" {
		status, err = sidecar.Read(ctx, r.Target)
		result.Unchecked("the sidecar's tokens", err)
		result.Add(expiry.SidecarTokens(status, now))
	}
	if r.Target.HasAdminToken() && !r.Target.UsesLogin() { // the next run gets a new token
		result.Add(expiry.OwnToken(sample.Own, status, maxTTL, now))
	}
	result.Add(expiry.Tokens(tokens, status, maxTTL, now), secretIDs)
	if title := narrowerTokenTitle(len(result.Rows)+len(status.TokenTTLSeconds), r.Traits.Seal); title != "" {
		r.PassesAs("%s", title)
	}
	if r.Traits.Seal == "transit" {
		result.Add(transitSealToken(ctx, r.Target))
		r.Omit("the end date of the transit seal's token, which the other Vault stores")
	}
	g.Expect(result).To(haveNoDefects(r))
	return nil
})

// narrowerTokenTitle returns what a pass has verified, or "" if that is the check's title.
func narrowerTokenTitle(examined int, seal string) string {
	const none, unseen = "found no token or secret ID to check for expiry", "; the transit seal's token was not examined"
	switch {
	case examined == 0 && seal == "transit":
		return none + unseen
	case examined == 0:
		return none
	case seal == "transit":
		return "no examined token is about to expire" + unseen
	}
	return ""
}

func transitSealToken(ctx context.Context, t *target.Target) (result assess.Result) {
	const what = "whether the transit seal renews its token"
	start, err := nextstart.Read(ctx, t)
	if err != nil {
		result.Unchecked(what, err)
		return result
	}
	result = start.CheckSealLifetime().Result
	_, hidden := start.Config().Parse()
	if failed := nextstart.RequestFailure(hidden); !target.Denied(failed) { // most roles may not read Secrets
		result.Unchecked(what, failed)
	}
	return result
}

var _ = conformance.Lint(ops32, conformance.Static{
	Remaining: "the tokens in Vault", Settings: []string{"disable_renewal", "seal"},
	Body: restart.OfNextStart(func(_ context.Context, next restart.Next) nextstart.Report { return next.CheckSealLifetime() }),
})
