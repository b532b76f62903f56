package trial

import (
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/catalog"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Partition returns a fault that partitions the active pod's zone from the other Vault pods for at most
// duration. It skips the check if the pod has no zone or the other zones have no majority.
func Partition(r *conformance.Case, states []target.PodState, active target.PodState, duration time.Duration) (*fault.ZonePartition, error) {
	return catalog.Partition(r.Faults, states, active, duration)
}

// CutOff returns a fault that partitions the active pod from the other Vault pods for at most duration. It
// includes the pod's zone if the other zones have a majority, and only the pod otherwise, so it also works
// with one or two zones.
func CutOff(r *conformance.Case, states []target.PodState, active target.PodState, duration time.Duration) (*fault.ZonePartition, error) {
	return catalog.CutOff(r.Faults, states, active, duration)
}
