// Package robustness tests the stack's own operations under faults and mistakes. It has only tests, which need Linux:
//
//	make e2e NAME=robustness                         new seeds
//	make e2e NAME=robustness ARGS='-first 7 -seeds 1'   replays seed 7
//
// A seed selects the seal, the Vault version and a schedule. Each step of the schedule is an operation, usually with a
// fault that begins at a failpoint or after a delay. A client writes throughout. After each fault, the test acts as an
// operator who does only what the errors and /status advise. It then requires that:
//
//   - Vault serves with three ready pods, and has every acknowledged write that the operation does not discard.
//   - No command stops or replaces a Vault without its name, and two Vaults that serve both report it.
//   - No sidecar exits by itself.
//   - At the end, the stored keys unseal all restarted pods and open the newest snapshot, and no log contains a key.
//
// The pods come from the stack's manifests, and run the real programs in Linux namespaces. The test provides the kubelet,
// the API server, the Service and the key store. It shortens two waits: snapshots are frequent, and it deletes the upgrade
// key of a rotation early.
//
// The flags are:
//
//	-first N   the first seed; the default is the current time
//	-seeds N   the number of consecutive seeds
//	-at-once N the number of seeds that run concurrently
//	-logs DIR  where the logs of a failed seed are kept
package robustness
