// Package fence keeps the vault-active label correct on all Vault pods. The active pod does the work.
//
// Vault's service registration labels only its own pod: true when it becomes active, false when it steps down, seals
// or starts. A dead, paused or partitioned Vault cannot, so its pod keeps true and Services route to it until
// Kubernetes marks the node not ready, which takes most of a minute. The new active pod's fence clears the label
// immediately.
//
// # Rounds
//
// A round reads the labels, gathers evidence, and then writes. It runs every two seconds, and immediately when the
// pod's role changes.
//
//	local Vault reports                 write
//	active, confirmed by a majority     local pod true, every other pod's true to false
//	active, without a majority          nothing, for the first 15 s
//	active, and so does a peer          nothing, until one of them steps down
//	standby, sealed, or not listening   local pod's true to false
//	nothing (hangs)                     nothing
//
// Other pods are relabeled at least 100 ms after the local pod: two changes in quick succession delay the Service's
// EndpointSlice by a second.
//
// A terminating pod leaves its own true to its successor. It is no longer a ready endpoint, but kube-proxy uses it while
// the Service has no other, and its Vault forwards requests. Without the label, a kube-proxy that syncs before the
// successor is labeled would refuse all connections until its next sync, which on GKE is ten seconds later.
// For the same reason, an unsealed Vault that announces a step-down keeps its label for up to five seconds. It closes
// its connections, so its clients need an endpoint to reconnect to.
//
// The majority is counted over all pods of the StatefulSet, including this one. A pod counts if its sys/leader,
// queried over TLS, reports this Vault's API address.
//
// A Vault may be the only one on purpose: the survivor of a peers.json recovery, or a single replica where more are
// configured. It lacks a majority of pods, but has a majority of Raft voters, or it would step down within seconds.
// The fence therefore trusts it after 15 s of continuously reporting active while no majority confirms it and no pod
// reports another leader. Earlier time does not count, because a newly partitioned Vault has also been active for a
// long time. The pod then gets the label if no other pod has it; other pods' labels are never cleared. It
// does not wait if all peers are uninitialized: with auto-unseal, they join through the Service that selects the label.
//
// If Vault registers with the sidecar (package registrar), a round also publishes the local pod's other labels, and
// starts immediately on each announcement:
//
//	Vault announces                     write
//	active: true                        nothing yet; the local Vault is polled until it responds
//	active: false                       local pod false, without a query; if unsealed, after five seconds
//	any other label                     that label, once vault-active is correct
//
// This goroutine is then the only writer of the pod's labels within the pod. With fencing disabled it runs for the
// local pod only, and the local Vault is the majority.
//
// # Ordering
//
// Each write is conditional on the pod's resource version from before the evidence was gathered. If Vault, another
// fence or an administrator has changed the pod since, the write fails and a new round starts. A fence that is paused
// between evidence and write therefore cannot clear the label of a pod that became active meanwhile: setting that
// label changed the resource version.
//
// With the registrar, no other component sets the local label to true, so that write requires only the same pod UID.
// The kubelet updates a new pod's status several times, and each conflict would prolong the outage.
//
// A no-op write does not change the resource version. That leaves two races on the local pod, whose label both the
// fence and Vault write: Vault sets true while the fence is about to clear a stale true, or sets false while the
// fence is about to repair a false. So a round that wrote the local label is immediately followed by another, which
// repairs without waiting. A third race affects other pods: a Vault steps down without updating its label and becomes
// active again while a fence with older evidence is about to write. Rounds are bounded in time, and that pod's own
// fence repairs the label.
//
// # Two Vaults report active
//
// A partitioned former leader may report active until its Raft lease ends. Its fence reaches no peer, finds no
// majority and writes nothing. Any peers it does reach report the new leader, except briefly before they apply that
// leader's first entry. In that window the new leader either reports active, and neither fence writes, or is still
// preparing. In the latter case its label may be cleared by mistake, and its own fence repairs it within a second of
// its first response. This is rare because the lease ends before the next election; it takes a paused process.
//
// A peer that claims to be active never counts as a vote, whatever address it reports, so pods that share one
// api_addr do not fence each other.
//
// # Interaction with Vault's registration
//
// Vault labels its pod while holding its state lock, before sys/leader reports the new role. So once the local Vault
// reports active or standby, its registration has made an attempt. The fence still waits until Vault has been active
// for a second before setting true, because registration retries every five seconds and most failures are transient.
// A retry can be stale: a failed true is resent even after a later false succeeded. The fence repairs it like any
// other stale true.
//
// With the registrar none of this applies, and the local label is set to true as soon as there is evidence.
// Announcements are numbered, and evidence that predates the latest one is discarded. A false that cannot be written
// while the API server is down stays pending until Vault itself reports active.
//
// A Vault that is sealed or not listening on loopback is not active. A starting process labels itself false before it
// can become active, which changes the resource version. In a crash loop the local true is therefore cleared even
// before another Vault is elected. A hung Vault proves nothing, so its label is left to the next active pod's fence.
//
// # API server outages
//
// Writes are not queued. A failed round is retried after 50 ms, doubling up to one second. Each call has a
// three-second timeout, and each failure is counted. Every retry decides from fresh labels and evidence. Neither
// Vault nor the sidecar's state machine depends on the fence.
package fence
