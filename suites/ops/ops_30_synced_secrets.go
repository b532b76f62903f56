package ops

import (
	"fmt"
	"net/url"
	"slices"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/clients"
)

var (
	notSynced   = conformance.Cause{ID: "not-synced", Legacy: true}
	neverSynced = conformance.Cause{ID: "never-synced", Fix: "Find the reason in their events, and correct or delete them."}
)

var ops30 = conformance.Check{
	ID: "OPS-30", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "synced secrets are up to date",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "the secrets that External Secrets and the Vault Secrets Operator sync from this Vault are in sync",
	Source:    "hashicorp/vault-secrets-operator#840 and #123: the operator stayed broken after Vault was back",
	Observe: "reads the status of each SecretStore, ClusterSecretStore and VaultAuth whose address is this Vault, and of the objects that use them; reads no Secret. " +
		"An ExternalSecret with a sourceRef is ignored. After a disruption, a store that cannot be tested with a " +
		"temporary copy, or by a secret's own refresh, gets a warning. At most 25 stores get a copy",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "Secrets are no longer synced from Vault",
		Impact:  "Workloads keep their old values, and fail when those are rotated or expire.",
		Fix:     "Find the reason in the events of the reported objects and in the operator's log. Check that the operator runs, and that its role, its policy and the secret's path exist in Vault.",
		Example: "kubectl --context CONTEXT describe externalsecret NAME --namespace NAMESPACE\n",
	},
}

var _ = conformance.Assert(ops30, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	v := conformance.Observe(clients.For(ctx, r))
	consumers, err := v.Consumers(ctx)
	r.Unchecked("the objects of External Secrets and the Vault Secrets Operator", err)
	if slices.ContainsFunc(consumers.Stores, func(s clients.Store) bool { return s.Ownership == clients.Unclear }) {
		r.Unchecked("which stores use this Vault", v.AddressError(ctx))
	}
	if len(consumers.Stores) == 0 {
		return r.NotApplicable("neither External Secrets nor the Vault Secrets Operator uses this Vault")
	}
	for _, coverage := range consumers.Coverage {
		r.Cover(coverage)
	}
	g.Expect(evaluateSync(consumers.Stores, time.Now())).To(haveNoDefects(r))
	if !slices.ContainsFunc(consumers.Stores, syncsSecret) {
		return r.NotApplicable("no secret is known to be synced from this Vault")
	}
	return nil
})

// syncsSecret reports whether a store uses this Vault, and has a secret that is in sync.
func syncsSecret(store clients.Store) bool {
	for _, secret := range store.Secrets {
		if store.Ownership == clients.Ours && secret.State == clients.Working {
			return true
		}
	}
	return false
}

// evaluateSync fails for what has stopped working. A secret that was never in sync is usually a mistake in its own
// manifest, and an unused store harms nothing, so those are warnings.
func evaluateSync(stores []clients.Store, now time.Time) (result assess.Result) {
	var defects, neverWorked, unknown, unclear []string
	var causes conformance.Causes
	fail := func(client, message string) {
		defects, causes = append(defects, message), append(causes, notSynced.Of(client))
	}
	for _, store := range stores {
		if store.Ownership != clients.Ours {
			host := "no known address"
			if u, err := url.Parse(store.Address); err == nil && u.Host != "" {
				host = u.Host
			}
			unclear = append(unclear, store.Client+" ("+host+")")
			continue
		}
		switch {
		case store.State == clients.Broken && len(store.Secrets) > 0:
			fail(store.Client, store.String())
		case store.State == clients.Broken:
			neverWorked = append(neverWorked, store.String())
		}
		for _, secret := range store.Secrets {
			switch {
			case secret.State == clients.Broken && secret.Synced:
				fail(secret.Client, secret.String())
			case secret.State == clients.Broken:
				neverWorked = append(neverWorked, secret.String())
			case secret.Overdue(now):
				fail(secret.Client, fmt.Sprintf("%s: last refreshed at %s although its interval is %s, so the operator is not processing it",
					secret.Client, secret.Refreshed.UTC().Format(time.RFC3339), secret.Interval))
			case secret.State != clients.Working:
				unknown = append(unknown, secret.Client)
			}
		}
	}
	if len(unknown) > 0 {
		result.NotTested("the operator reports no sync state for these objects: %s", clients.List(unknown, "; "))
	}
	if len(neverWorked) > 0 {
		result.WarnOf(neverSynced, "these objects are unused or were never in sync: %s", clients.List(neverWorked, "; "))
	}
	if len(unclear) > 0 {
		result.NotTested("these stores are not checked; if one uses this Vault, add its host name to ingress in the target file: %s",
			clients.List(unclear, "; "))
	}
	result.FailAll(causes, "secrets are not synced from this Vault: %s", clients.List(defects, "; "))
	return result
}
