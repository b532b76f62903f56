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
// The kubelet runs the preStop hooks of both containers concurrently, and sends SIGTERM to each container when its hook
// ends. Vault's hook sets [State.StoppingSince], and the sidecar's hook advances [State.Handover]. Without the first,
// only the sidecar is restarting and leadership stays. Without the second, only Vault is restarting and its hook does
// not wait.
package control
