package ops

import (
	"context"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/restart"
)

var ops26 = conformance.Check{
	ID: "OPS-26", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly, Needs: conformance.NeedRaft | conformance.NeedStandby,
	Title:     "a pod that loses its volume is configured to rejoin",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Gate:      conformance.GateVolumeReplacement,
	Assertion: "a pod that loses its volume can get a new one and join the Raft cluster through retry_join",
	Source:    "devantler-tech/platform#1985: new followers never joined; hashicorp/vault#28626: an empty volume is how corrupt storage is replaced",
	Observe: "follows each retry_join address through the Services to Vault's pods, and verifies its port, scheme, CA and server name against their listener; looks up the StorageClass of the volumeClaimTemplates. " +
		"A configuration without retry_join is a warning, and the check is then not applicable. " +
		"The check opens no connection between pods",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "A pod with an empty volume could not join the cluster",
		Impact:  "A pod that loses its disk does not recover, and the next failure causes a loss of quorum.",
		Fix:     "Give each pod a retry_join block with its name in the headless Service, the listener's scheme, and the CA of its certificate. Restore a StorageClass that is missing.",
		Example: `retry_join {
  leader_api_addr     = "https://vault-0.vault-internal:8200"
  leader_ca_cert_file = "/vault/userconfig/vault-tls/ca.crt"
}
retry_join {
  leader_api_addr     = "https://vault-1.vault-internal:8200"
  leader_ca_cert_file = "/vault/userconfig/vault-tls/ca.crt"
}
retry_join {
  leader_api_addr     = "https://vault-2.vault-internal:8200"
  leader_ca_cert_file = "/vault/userconfig/vault-tls/ca.crt"
}
`,
	},
}

var _ = conformance.Assert(ops26, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	var found nextstart.Report
	defects := restart.Inspect(ctx, r, func(next restart.Next) nextstart.Report {
		found = checkJoin(next)
		return found
	})
	g.Expect(defects).To(restart.HaveNoDefects(r))
	switch {
	case len(found.Confirmed) == 0:
		return r.NotApplicable("Vault has no retry_join block that can be followed to another pod")
	case len(found.Confirmed) < r.Target.Replicas:
		r.PassesAs("retry_join works for %s", english.List(found.Confirmed))
	}
	return nil
})

var _ = conformance.Lint(ops26, conformance.Static{
	Superseded: true, Remaining: "the StorageClass, and the certificates that the pods serve",
	Settings: []string{"retry_join", "storage"},
	Body:     restart.OfNextStart(func(_ context.Context, next restart.Next) nextstart.Report { return checkJoin(next) }),
})

func checkJoin(next restart.Next) nextstart.Report {
	found := next.CheckJoin(next.Cluster, next.Live, time.Now())
	found.Add(next.CheckSelfInitialization().Result)
	return found
}
