package failedrequests

import (
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/report"
)

const clusterIssuer = "https://oidc.example.com/clusters/vault"

func TestAudienceOfARoleWhoseClientsReviewTheirOwnTokens(t *testing.T) {
	vaultAuth := func(audiences string) string {
		return "{apiVersion: secrets.hashicorp.com/v1beta1, kind: VaultAuth, metadata: {name: web}, spec: {kubernetes: {audiences: [" + audiences + "]}}}"
	}
	for name, c := range map[string]struct {
		audience, object string
		ownToken, named  bool
		want             report.Status
	}{
		"a foreign audience":       {audience: "vault", want: report.Failed, named: true},
		"a client with only that":  {audience: "vault", object: vaultAuth("vault"), want: report.Failed, named: true},
		"a client with both":       {audience: "vault", object: vaultAuth("vault, api"), want: report.Passed, named: true},
		"cert-manager":             {audience: "vault://web", want: report.Passed, named: true},
		"the issuer":               {audience: clusterIssuer, want: report.Passed},
		"the API server's name":    {audience: "https://kubernetes.default.svc", want: report.Passed},
		"Vault reviews the tokens": {audience: "vault", ownToken: true, want: report.Passed},
	} {
		inBubble(t, func(t *testing.T) {
			g, vault := NewWithT(t), healthy(t)
			vault.withoutTLS()
			vault.replaceData(authRole, "{", `{"audience":"`+c.audience+`",`)
			if !c.ownToken {
				reviewWithClientTokens(vault)
			}
			if c.object != "" {
				vault.add(c.object)
			}
			got := vault.start().mustSetUp(false).evaluate("OPS-28", injection{})
			g.Expect(got.Status).To(Equal(c.want), "%s: %s", name, report.Line(got))
			names := ContainSubstring(`requires the audience "%s"`, c.audience)
			if !c.named {
				names = Not(names)
			}
			g.Expect(append(got.Warnings, got.Reason)).To(WithTransform(func(texts []string) string { return strings.Join(texts, "\n") }, names), name)
		})
	}
}
