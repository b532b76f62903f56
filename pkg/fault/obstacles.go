package fault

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
