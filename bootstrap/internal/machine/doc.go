// Package machine decides what the sidecar does next.
//
// The machine keeps no essential state in memory. Each turn derives the state from Vault, the key store and two
// marker files in Vault's data volume ([Facts]), using the first matching row of [Table]. A sidecar that is killed at
// any point therefore resumes where it stopped, and every crash point is a testable row.
//
//	              ┌────────────┐  Vault is silent (from any state)
//	              │ connecting │◄─────────────────────────────────
//	              └─────┬──────┘
//	     no data        │        has data
//	    ┌───────────────┴─────────────────────────┐
//	┌───▼───────────┐  not ordinal 0, a peer      │
//	│ uninitialised ├──has data, or custody ►┌────▼────┐
//	└───┬───────────┘  holds keys            │ waiting │ raft's retry_join fills it
//	    │ write, read back                   └────┬────┘
//	┌───▼────────────┐                            │
//	│ custody-proven │                            │
//	└───┬────────────┘                            │
//	    │ atomic create                           │
//	┌───▼──────────┐  another's claim ►┌─────────┐│
//	│ init-claimed ├──────────────────►│ blocked ││
//	└───┬──────────┘◄────────────┐     └────▲────┘│
//	    │ mark "fresh", retire   │          │     │
//	    │ lost keys, sys/init    │ emptied  │     │
//	┌───▼─────────┐  keys  ┌─────┴──────┐   │     │
//	│ initialised ├──lost─►│ rebuilding │   │     │
//	└───┬─────────┘        └────────────┘   │     │
//	    │ each key stored, read back,       │     │
//	    │ claim signed, "fresh" removed     │     │
//	┌───▼─────────┐   too few shares        │     │
//	│ keys-stored ├─────────────────────────┘     │
//	│  (sealed)   │◄──────────────────────────────┘
//	└───┬─────▲───┘  hold set ►┌──────┐
//	    │     └────────────────┤ held │
//	    │       hold ended     └──────┘
//	    │ threshold of shares
//	┌───▼──────┐  active   ┌─────────────┐
//	│ unsealed ├──────────►│ provisioned │
//	└───┬──────┘           └──────┬──────┘
//	    │ standby                 │ token renewed when due
//	┌───▼─────────────────────────▼──┐
//	│            serving             │
//	└────────────────────────────────┘
//
// The diagram omits some transitions. Any state can lead to blocked if the node was removed from Raft, or if the
// storage markers are unreadable or inconsistent with the claim, the peers or an unsealed Vault. A Vault that is being
// restored stays in waiting. Serving leads to keys-stored when Vault seals, to unsealed when a standby is elected, and
// to blocked when the other pods have lost their volumes. A rebuilt Vault starts over at connecting.
//
// Invariants: a Vault that has data is never initialized; only ordinal 0 calls sys/init; and while memory holds keys
// that the key store lacks, nothing else is done. A restore never changes who holds the claim, but it supersedes the
// other deployments with the same keys (package takeover), which stay blocked.
//
// From the sys/init response until the last key is stored, this process has the only copy of the keys. If it dies
// then, that Vault can never be unsealed, and never has been. The "fresh" marker proves the latter: it is written to
// the data volume before sys/init and removed before the first unseal key is submitted. Storage is wiped only if
//
//   - Vault is initialized and sealed,
//   - the storage is marked as fresh under the current claim,
//   - that claim is ours and not signed as Stored,
//   - the key store was just read, and no peer has data,
//   - and no hold is set.
//
// The same applies to storage prepared for a restore, until the snapshot is loaded: its temporary keys were never
// stored. That wipe does not depend on the claim.
//
// The sidecar requests the wipe with the "rebuild" marker. Vault's container performs it before starting Vault if it
// finds both markers.
//
// # Auto-unseal
//
// With Cloud KMS, Vault unseals itself during sys/init, so the marker proves something else: that no client can have
// logged in. The sidecar encrypts the response into the marker before it stores any of it. After a crash, it completes
// the initialization from there. Only a marker without that response allows a wipe. While the marker exists, the pod is
// not ready, so neither clients nor peers reach it through the Service.
//
// The sidecar submits no keys. It decides when Vault starts, and restarts a Vault that was sealed.
package machine
