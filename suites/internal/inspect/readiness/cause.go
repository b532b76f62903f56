package readiness

import "github.com/vaultproof/vaultproof/pkg/conformance"

// SealedIsReady is the cause of every finding that follows from a readiness probe which a sealed pod passes.
var SealedIsReady = conformance.Cause{
	ID: "sealed-pod-is-ready", Legacy: true, Problem: "A sealed pod counts as Ready",
	Fix: "Use a readiness probe that fails while Vault is sealed, such as vault status, or sys/health?standbyok=true without sealedcode and uninitcode.",
}

// StandbysAreNotReady is the cause of the findings about drains of a Vault whose standbys fail the readiness probe.
var StandbysAreNotReady = conformance.Cause{
	ID: "pdb-counts-only-active-pod", Problem: "A PodDisruptionBudget cannot tell a standby from a failed pod",
	Fix: "Add standbyok=true to the readiness probe, and route clients by the active label of service_registration \"kubernetes\". " +
		"To keep routing by readiness, remove the PodDisruptionBudget, drain one node at a time, and wait until its pod is unsealed.",
}
