// Package control is the protocol between the sidecar and the supervisor in Vault's container.
//
// Both containers mount one in-memory directory, the [Dir]. It has two entries:
//
//   - A file with the [State]. Either container can restart, be frozen or lack CPU time, so what they know about Vault
//     is in neither's memory, and reading it never waits.
//   - A socket on which the supervisor serves each [Request]. Only a process in Vault's container can signal Vault,
//     see its memory, or write to its disk under its I/O limits.
//
// # Stopping a pod
//
// The kubelet runs the preStop hooks of both containers, and sends SIGTERM to each container when its hook ends. On a busy
// node it can start them seconds apart. Vault's hook therefore only sets [Process.StoppingSince], and the sidecar's running
// process advances [State.Handover]. Both hooks wait for that. If Vault's hook never starts, only the sidecar is
// restarting.
package control
