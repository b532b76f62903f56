package ops

import (
	"context"
	"errors"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

var ops21 = conformance.Check{
	ID: "OPS-21", Area: area, Level: conformance.Must, Manner: conformance.ReadOnly, Needs: conformance.NeedData,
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

var _ = conformance.It(ops21, conformance.Conformance, func(ctx ginkgo.SpecContext, r *conformance.Case) error { return checkPersistence(ctx, r) })

// checkPersistence verifies that Vault's data outlives the pods.
func checkPersistence(ctx context.Context, r *conformance.Case) error {
	pods, err := r.Target.Pods(ctx)
	if err != nil {
		return r.ObservationError(err)
	}
	why, err := r.Target.DataLossReason(ctx, r.Traits, pods)
	switch {
	case errors.Is(err, target.ErrDataUnseen):
		return r.Undecidable("%v", err)
	case err != nil:
		return r.ObservationError(err)
	case why != "":
		return errors.New(why)
	}
	return nil
}
