// Package quorum recovers Vault from its last pod with data, which becomes the only Raft voter through peers.json. If the
// other pods still had their data, they would elect a leader of their own, so [Decide] requires proof that they do not.
//
// The sidecar cannot access Vault's data. The command therefore leaves a request for the supervisor in Vault's container,
// restarts that container, and renews the request while the proof holds. A request expires after a minute, so that an
// interrupted command cannot cause a recovery later. Until the supervisor has copied the data and accepted the request, the
// data is unchanged. After that, the recovery no longer depends on the command, and survives a restart of the pod.
// A repeated command takes over a pending request, and only waits after an accepted one.
package quorum
