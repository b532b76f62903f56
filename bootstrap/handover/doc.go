// Package handover makes an active Vault step down before it is stopped, while it can still vote.
// Not intended for use outside vaultproof.
//
// Vault also transfers leadership on shutdown, but closes its Raft listener at the same time. If the chosen successor
// then lacks a vote (for example, because its connection to the third pod is stale), another election timeout passes:
// two to three seconds without an active Vault instead of less than one.
//
// For ten seconds after a step-down, Vault neither becomes active again, even if Raft elects it, nor shuts down. It
// keeps voting. Stopping an active pod takes that much longer, which the grace period must allow for, so there is no
// handover when only the sidecar restarts.
//
// Raft may pick a successor whose connections to both other pods are stale because they were restarted. It gets no
// votes, the stopping Vault remains Raft leader while it sleeps, and no pod is active for ten seconds. In that case
// Vault is killed with SIGQUIT, the one signal that it does not handle. As a standby it has nothing to lose, and the
// other pods elect a leader as soon as they notice.
//
// The pod's two containers coordinate through files in a shared directory. The kubelet runs their preStop hooks
// concurrently, and sends SIGTERM to each container when its hook ends:
//
//	stopping  written by Vault's hook: Vault is about to be stopped
//	begun     written by this hook: a handover is in progress, wait for it
//	stuck     written by this hook before done: kill Vault immediately
//	done      written by this hook, whatever the outcome: Vault may be stopped
//
// Without stopping, only the sidecar is restarting and leadership stays. Without begun, only Vault is restarting and
// its hook does not wait.
//
// One more file is unrelated to stopping: the sidecar writes hung when Vault hangs while sealing itself, and the
// script in Vault's container then kills Vault.
package handover
