package fault

import "slices"

// Obstacle is an effect of a fault that makes one of Vault's promises impossible until the fault is undone. Combine
// obstacles with |.
type Obstacle uint8

// The obstacles.
const (
	// NoLabelUpdates means that no Vault pod can change a label, so the Service cannot follow the active pod.
	NoLabelUpdates Obstacle = 1 << iota
	// StaleLabel means that the affected pod cannot correct its own label. Only a label fence can.
	StaleLabel
	// NoUnseal means that a sealed pod cannot be unsealed.
	NoUnseal
)

// ObstaclesOf returns what a fault, or the fault that it wraps, declares with the method Obstacles() Obstacle.
func ObstaclesOf(f Fault) Obstacle {
	switch f := f.(type) {
	case interface{ Obstacles() Obstacle }:
		return f.Obstacles()
	case interface{ Unwrap() Fault }:
		return ObstaclesOf(f.Unwrap())
	}
	return 0
}

// PodsOf returns the Vault pods to which a built-in fault is limited. It returns false for a fault that may affect any,
// such as an outage of the key store, or of a node on which the unsealer may run.
func PodsOf(f Fault) (pods []string, limited bool) {
	switch f := f.(type) {
	case *ContainerKill:
		return []string{f.Pod}, true
	case *CrashLoop:
		return []string{f.Pod}, true
	case *DiskFull:
		return []string{f.Pod}, true
	case *ProcessStop:
		return []string{f.Pod}, true
	case *HeldSeal:
		return []string{f.Pod}, true
	case *SlowDisk:
		return []string{f.Pod}, true
	case *PacketDrop:
		return []string{f.Pod}, true
	case *StarvedCPU:
		return []string{f.Pod}, true
	case *SlowNetwork:
		return []string{f.Pod}, true
	case *KeyServiceOutage:
		return append([]string{f.Pod}, f.Standbys...), true
	case *ZonePartition:
		return f.Inside, true
	case *ZoneLoss:
		return f.Pods, true
	case *APIPartition:
		return f.Pods, true
	case *ClientPartition:
		return f.Pods, true
	case *DNSOutage:
		return f.Pods, true
	case *Chaos:
		return f.vaultPods(slices.Concat(f.pods, f.peers)), true
	}
	return nil, false
}
