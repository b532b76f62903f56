package ops

import (
	"errors"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

var ops21 = conformance.Check{
	ID: "OPS-21", Area: area, Level: conformance.Must, Manner: conformance.ReadOnly, Needs: conformance.NeedData,
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick | conformance.ProfileFailover,
	Gate:      conformance.GatePersistence,
	Assertion: "Vault's data is on a persistent volume that outlives the pod",
	Source:    "vault operator diagnose, Raft folder check; dataStorage.enabled=false in HashiCorp's chart",
	Observe:   "reads the path of storage \"raft\" or \"file\" from Vault's configuration, and checks which volume each pod mounts there",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "Vault's data is not on a persistent volume",
		Impact:  "All data is lost when the only pod restarts, or when a majority of the pods restart at the same time.",
		Fix:     "Store the data on a PVC from the StatefulSet's volumeClaimTemplates.",
	},
}

var _ = conformance.Assert(ops21, conformance.Conformance, assertPersistentStorage)

func assertPersistentStorage(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	pods := conformance.Observe(r.Target.Pods(ctx))
	dataLoss, err := r.Target.DataLossReason(ctx, r.Traits, pods)
	if errors.Is(err, target.ErrDataUnseen) {
		return r.Undecidable("%v", err)
	}
	g.Expect(dataLoss, err).To(BeEmpty(), conformance.Because("%s", dataLoss))
	return nil
}

var _ = conformance.Lint(ops21, conformance.Static{Decisive: true, Settings: []string{"storage", "args"}})
