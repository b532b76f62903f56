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

// Obstacles includes NoUnseal, because an unsealer may find pods or keys through the API server.
func (*APIPartition) Obstacles() Obstacle { return NoLabelUpdates | NoUnseal }

// Obstacles depends on External, which may include the API server.
func (f *ZonePartition) Obstacles() Obstacle {
	if len(f.External) == 0 {
		return 0
	}
	return StaleLabel | NoUnseal
}

func (*PatchDenied) Obstacles() Obstacle      { return NoLabelUpdates }
func (*ProcessStop) Obstacles() Obstacle      { return StaleLabel }
func (*PowerOff) Obstacles() Obstacle         { return StaleLabel | NoUnseal }
func (*ZoneLoss) Obstacles() Obstacle         { return StaleLabel | NoUnseal }
func (*CrashLoop) Obstacles() Obstacle        { return StaleLabel | NoUnseal }
func (*ClockSkew) Obstacles() Obstacle        { return NoUnseal }
func (*CustodyLoss) Obstacles() Obstacle      { return NoUnseal }
func (*CustodyOutage) Obstacles() Obstacle    { return NoUnseal }
func (*DiskFull) Obstacles() Obstacle         { return NoUnseal }
func (*DNSOutage) Obstacles() Obstacle        { return NoUnseal }
func (*HeldSeal) Obstacles() Obstacle         { return NoUnseal }
func (*KeyServiceOutage) Obstacles() Obstacle { return NoUnseal }
