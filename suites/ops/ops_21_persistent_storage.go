package ops

import (
	"context"
	"errors"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

var ops21 = conformance.Check{
	ID: "OPS-21", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly, Needs: conformance.NeedData,
	Title:     "Vault's data is on a persistent volume",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick | conformance.ProfileFailover,
	Gate:      conformance.GatePersistence,
	Assertion: "Vault's data is on a persistent volume that outlives the pod and its StatefulSet",
	Source:    "vault operator diagnose, Raft folder check; dataStorage.enabled=false in HashiCorp's chart",
	Observe: "reads the storage path from Vault's configuration, unless the backend is known to be external, and checks which volume each pod mounts there; looks for a PVC retention policy or a command that deletes it, an unpinned hostPath, and a PVC that Raft servers share; " +
		"warns if Raft's performance_multiplier is 5, the default, or more",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "Vault's data is not on a persistent volume",
		Impact:  "All data is lost when the only pod restarts, or when a majority of the pods restart at the same time.",
		Fix: "Changing the volume restarts the pods, which deletes the data that they have now. Take a snapshot or " +
			"copy the data first. Then store the data on a PVC from the StatefulSet's volumeClaimTemplates, and with " +
			"Raft, replace one pod at a time.",
	},
}

var _ = conformance.Assert(ops21, conformance.Conformance, func(ctx ginkgo.SpecContext, _ Gomega, r *conformance.Case) error {
	return dataSurvives(ctx, r, nextstart.Read)
})

var _ = conformance.Lint(ops21, conformance.Static{
	Body: func(ctx context.Context, r *conformance.Case) error {
		start := conformance.Observe(nextstart.ReadManifests(ctx, r.Target))
		byJob := start.CheckJobs(ctx, r.Target).RecordAll(r)
		return errors.Join(dataSurvives(ctx, r, nextstart.ReadManifests), byJob)
	},

	Decisive: true, Settings: []string{"storage", "args", "whenDeleted", "whenScaled", "hostPath", "performance_multiplier"},
})

func dataSurvives(ctx context.Context, r *conformance.Case, read func(context.Context, *target.Target) (*nextstart.Start, error)) error {
	if slow := nextstart.ElectionWarning(r.Traits); slow != "" {
		r.WarnOf(nextstart.SlowElection, "%s", slow)
	}
	var deleted error
	cause := nextstart.DataInPod
	start, err := read(ctx, r.Target)
	if r.Unchecked("what deletes the data", err); err == nil {
		deleted = start.CheckData().RecordAll(r)
		if start.DevMode() {
			cause = nextstart.DevServer
		}
	}
	return errors.Join(cause.Wrap("", onPersistentVolume(ctx, r)), deleted)
}

func onPersistentVolume(ctx context.Context, r *conformance.Case) error {
	pods, err := r.Target.Pods(ctx)
	if err != nil {
		return r.ObservationError(err)
	}
	switch dataLoss, err := r.Target.DataLossReason(ctx, r.Traits, pods); {
	case errors.Is(err, target.ErrDataUnseen):
		return r.Undecidable("%v", err)
	case err != nil:
		return r.ObservationError(err)
	case dataLoss != "":
		return errors.New(dataLoss)
	}
	return nil
}
