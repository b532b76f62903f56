package vaulttest

import (
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/faulttest"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/degraded"
)

// These faults degrade the active pod. They require Chaos Mesh, and stay in effect if Vault's container restarts.
var (
	// StallActiveDisk limits Vault to one disk write per second.
	StallActiveDisk = degradeActive(degraded.StalledDisk)
	// SlowActiveDisk limits Vault to ten disk writes per second.
	SlowActiveDisk = degradeActive(degraded.SlowDisk)
	// BlockActivePort drops the packets to Vault's API port, but not those of Raft.
	BlockActivePort = degradeActive(degraded.BlockedPort)
	// DropActivePackets drops 30% of the packets that the pod receives.
	DropActivePackets = degradeActive(degraded.PacketLoss)
	// StarveActiveCPU limits Vault to about 1% of a CPU.
	StarveActiveCPU = degradeActive(degraded.StarvedCPU)
)

func degradeActive(kind degraded.Kind) Fault {
	return func(now faulttest.State) (fault.Fault, error) {
		return kind.Of(now.Faults, now.Vault, now.Active.Pod, fault.LongestDuration)
	}
}
