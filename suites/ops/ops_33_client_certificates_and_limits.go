package ops

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/expiry"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/vaultaddr"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

var ops33 = conformance.Check{
	ID: "OPS-33", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "clients' certificates and quotas are not running out",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "no certificate that clients depend on has expired or is about to, PKI roles can keep issuing, and no lease count quota is exhausted",
	Source:    "Vault documentation: PKI secrets engine considerations, key rotation, and lease count quotas",
	Observe:   "reads the PKI issuers, roles and CRLs, the CAs of auth methods, the TLS Secrets of routes to Vault, the agent injector's CA bundle, sys/key-status and lease count quotas; warns before one runs out",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "A certificate that clients depend on is about to expire, or a quota is exhausted",
		Impact:  "Clients cannot connect, log in or get certificates, while Vault itself stays healthy.",
		Fix: "Clients reject certificates from a new CA until they trust it, so distribute a new CA first. Replace " +
			"the certificate or raise the quota that the report names, and automate the renewal.",
	},
}

var _ = conformance.Assert(ops33, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	walk.RootNamespaceOnly(ctx, r, "PKI mounts and auth methods")
	var result assess.Result
	now := time.Now()
	r.By("reading the certificates of routes and the agent injector")
	routes, err := routesTo(ctx, r)
	result.Unchecked("the certificates of routes to Vault", err)
	for _, why := range routes.Hidden {
		result.Unchecked("the certificates of some routes to Vault", errors.New(why))
	}
	result.Add(
		expiry.IngressCertificates(ctx, r.Target.Client, routes.Doors, now),
		expiry.InjectorCertificates(ctx, r.Target.Client, namesWithRoutes(r.Target, routes), now),
	)
	r.By("reading the certificates and limits in Vault")
	var pki, key assess.Result
	err = walk.Read(ctx, r, func(c *api.Client) error {
		reader := expiry.Reader{Client: c, Rand: r.Rand, Now: now}
		result.Add(reader.AuthCertificates(ctx))
		key = reader.EncryptionKey(ctx)
		pki = reader.PKI(ctx)
		if target.IsEnterprise(r.Traits.Version) {
			result.Add(reader.LeaseQuotas(ctx))
		}
		return nil
	})
	result.Unchecked("the certificates and limits in Vault", err)
	// The reader's policy cannot name the roles of a PKI mount with a nested path.
	denied := slices.ContainsFunc(pki.Gaps, func(g assess.Gap) bool { return walk.Denied(g.Err) })
	if denied && r.Target.HasAdminToken() && !r.Target.ReadsOnly() {
		result.Unchecked("PKI issuers", walk.ReadTokens(ctx, r, func(c *api.Client) error {
			pki = expiry.Reader{Client: c, Rand: r.Rand, Now: now}.PKI(ctx)
			return nil
		}))
	}
	result.Add(pki, key)
	g.Expect(result).To(haveNoDefects(r))
	if len(result.Rows) == len(key.Rows) { // the encryption key alone can only cause a warning
		return r.NotApplicable("no certificate or lease count quota that clients depend on was found")
	}
	return nil
})

// routesTo finds the Ingresses and other routes to Vault once per run.
func routesTo(ctx context.Context, r *conformance.Case) (ingress.Ways, error) {
	return conformance.Share(ctx, r, "routes to Vault", func(ctx context.Context) (ingress.Ways, error) { return ingress.To(ctx, r.Target) })
}

// namesWithRoutes returns Vault's host names, including those of its routes.
func namesWithRoutes(t *target.Target, routes ingress.Ways) vaultaddr.Names {
	names := vaultaddr.Of(t)
	for _, route := range slices.Concat(routes.Doors, routes.Plain) {
		names.Public = append(names.Public, route.Name())
	}
	return names
}
