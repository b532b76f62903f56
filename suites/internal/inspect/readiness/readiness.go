// Package readiness has what the checks share about the readiness probes of Vault's pods.
package readiness

import (
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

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

// Disruptions returns how many pods a budget allows to be evicted at once, if all of them are Ready.
func Disruptions(b policyv1.PodDisruptionBudget, replicas int) int {
	scaled := func(v *intstr.IntOrString) int {
		n, err := intstr.GetScaledValueFromIntOrPercent(v, replicas, true) // Kubernetes rounds up
		if err != nil {
			return 0 // the API server rejects such a value
		}
		return n
	}
	switch {
	case b.Spec.MaxUnavailable != nil:
		return min(scaled(b.Spec.MaxUnavailable), replicas)
	case b.Spec.MinAvailable != nil:
		return max(replicas-scaled(b.Spec.MinAvailable), 0)
	}
	return replicas
}
