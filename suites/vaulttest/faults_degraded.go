package vaulttest

import "github.com/vaultproof/vaultproof/pkg/fault/catalog"

// These faults degrade the active pod. They require Chaos Mesh, and stay in effect if Vault's container restarts.
var (
	// StallActiveDisk limits Vault to one disk write per second.
	StallActiveDisk = onActive(catalog.StalledDisk)
	// SlowActiveDisk limits Vault to ten disk writes per second.
	SlowActiveDisk = onActive(catalog.SlowDisk)
	// BlockActivePort drops the packets to Vault's API port, but not those of Raft.
	BlockActivePort = onActive(catalog.BlockedPort)
	// DropActivePackets drops 30% of the packets that the pod receives.
	DropActivePackets = onActive(catalog.PacketLoss)
	// StarveActiveCPU limits Vault to about 1% of a CPU.
	StarveActiveCPU = onActive(catalog.StarvedCPU)
)
