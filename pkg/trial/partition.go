package trial

import (
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Partition returns a fault that partitions the active pod's zone from the other Vault pods for at most
// duration. It skips the check if the pod has no zone or the other zones have no majority.
func Partition(r *conformance.Case, states []target.PodState, active target.PodState, duration time.Duration) (*fault.ZonePartition, error) {
	if active.Zone == "" {
		return nil, r.Skip("node %s of the active pod %s has no label %s, so there is no zone to partition",
			active.Pod.Spec.NodeName, active.Pod.Name, target.ZoneLabel)
	}
	p := &fault.ZonePartition{Env: r.Faults, Zone: active.Zone, Duration: duration}
	for _, s := range states {
		if s.Zone == active.Zone {
			p.Inside = append(p.Inside, s.Pod.Name)
		} else {
			p.Outside = append(p.Outside, s.Pod.Name)
		}
	}
	if 2*len(p.Outside) <= len(states) {
		return nil, r.Skip("%d of %d Vault pods are in zone %s: the remaining pods have no majority to elect a leader",
			len(p.Inside), len(states), active.Zone)
	}
	return p, nil
}

// CutOff returns a fault that partitions the active pod from the other Vault pods for at most duration. It
// includes the pod's zone if the other zones have a majority, and only the pod otherwise, so it also works
// with one or two zones.
func CutOff(r *conformance.Case, states []target.PodState, active target.PodState, duration time.Duration) (*fault.ZonePartition, error) {
	if zone, err := Partition(r, states, active, duration); err == nil {
		return zone, nil
	}
	p := &fault.ZonePartition{Env: r.Faults, Inside: []string{active.Pod.Name}, Duration: duration}
	for _, s := range states {
		if s.Pod.Name != active.Pod.Name {
			p.Outside = append(p.Outside, s.Pod.Name)
		}
	}
	if 2*len(p.Outside) <= len(states) {
		return nil, r.Skip("without the active pod, the rest of the %d Vault pods have no majority to elect a leader", len(states))
	}
	return p, nil
}
