// Package quorum recovers Vault from its last pod with data, after the other pods have lost their volumes.
//
// The recovery makes the survivor the only Raft voter, with Vault's peers.json. If the other pods still had their data,
// they would elect a leader of their own. [Decide] therefore requires consent that names each of them, and proof that
// its volume is gone:
//
//	the pod's Vault     Kubernetes                                   result
//	is not initialized  (not queried)                                replaced: proof
//	is initialized      (not queried)                                refused
//	does not respond    the PVC has no volume, the pod no address    deleted: proof
//	does not respond    anything else, or no response                refused
//
// The command runs in the survivor's sidecar container, which cannot access Vault's data:
//
//  1. Decide, and lock the storage against a restore and a second recovery.
//  2. Request the recovery with a file in the pod's memory, and restart Vault's container.
//  3. Repeat the proof, and renew the request while it holds. A request expires after a minute, so that an interrupted
//     command cannot cause a recovery later.
//  4. The container's script copies the data. If the request is still valid, it removes it and writes peers.json.
//  5. Vault applies its entire Raft log when it is unsealed, and elects itself. The empty pods join it with retry_join.
//
// Until step 4 is complete, the data is unchanged, and the command can be repeated. After that, the recovery no longer
// depends on the command, and continues after a restart of the pod.
package quorum
