package isolation

import (
	"slices"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

var iso13 = conformance.Check{
	ID: "ISO-13", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "no seal or storage credential is exposed",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "the credentials of Vault's seal and storage are only in Secrets, Vault does not disable TLS or its verification for them, and only a proxy can forward a client's certificate",
	Source:    "Vault documentation, seal and storage stanzas: provide credentials outside the configuration file; tls_skip_verify is discouraged",
	Observe: "reads the configuration, the variables and commands of the pod template, and the ConfigMaps that Vault mounts. It never prints a value. " +
		"A connection without TLS is accepted on loopback and in a service mesh, and is a warning if Vault's own listeners have no TLS either",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "The credentials of the seal or the storage are exposed",
		Impact:  "The seal's credentials and a copy of the storage decrypt every secret. The storage's credentials can delete all data.",
		Fix:     "Use workload identity or a Secret for credentials, and verified TLS for the connections.",
		Example: `env:
  - {name: VAULT_TOKEN, valueFrom: {secretKeyRef: {name: transit-token, key: token}}}
`,
	},
}

var _ = conformance.Assert(iso13, conformance.Conformance, func(ctx ginkgo.SpecContext, _ Gomega, r *conformance.Case) error {
	start, pods := conformance.Observe(nextstart.Read(ctx, r.Target)), nextstart.NotRunning(r.Traits)
	found := start.CheckCredentials(pods)
	found.Gaps = start.FailedRequests(pods)
	if err := found.RecordAll(r); err != nil {
		return err
	}
	if hidden := start.Config().Incomplete; hidden != nil && len(found.Gaps) == 0 && !start.DevMode() {
		return r.Undecidable("%v", hidden)
	}
	return nil
})

var _ = conformance.Lint(iso13, conformance.Static{
	Body: nextstart.OfConfig(func(r *conformance.Case, start *nextstart.Start) error {
		return start.CheckCredentials(nextstart.NotRunning(r.Traits)).RecordAll(r)
	}),
	Remaining: "addresses and variables from objects that are not in the manifests",
	Settings: slices.Concat([]string{"seal", "storage", "tls_skip_verify", "connection_url", "auto_join", "VAULT_PG_CONNECTION_URL", "VAULT_SKIP_VERIFY", "x_forwarded_for_authorized_addrs"},
		nextstart.CredentialVariables, nextstart.CredentialSettings),
})
