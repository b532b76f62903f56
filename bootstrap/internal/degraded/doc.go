// Package degraded moves leadership away from an active Vault that cannot serve although Raft's heartbeats continue.
//
// Once a second, the active pod's sidecar has Vault's container write a block to the data volume, and has each peer's
// sidecar connect to Vault's client port. That needs no token, and causes no Raft write or audit record.
// A slow write, a lost connection or the end of a steady stream of commits starts a series of thorough examinations.
// They compare this pod with its peers, and test a commit by renewing the handover token. Only a timeout is a late
// commit: a 403, a 429 or any other response is not. The function decide applies the first matching row:
//
//	observation                                                      action
//	Vault loads, restores, stops, or is too busy to report its role  none
//	none of these symptoms, in consecutive examinations:             none
//	  - 3 late commits while the disk is slow
//	  - 8 late commits while Vault applies nothing
//	  - 3 times, the peers lose connections to Vault
//	this pod moved in the last 15 s                                  report
//	a peer moved in the last 5 min, and this pod has not served      report
//	well since, so the cause may follow the leader
//	commits are late since a takeover in the last minute, so         report
//	Vault may be restoring leases
//	a peer is silent, sealed, stopping or behind, has a slow disk,   report
//	cannot reach the other peer, or follows another leader
//	Vault is unreachable                                             step down
//	otherwise                                                        stop Vault
//
// Both actions require that the voters are exactly these three pods, and a stop that this pod could unseal again.
//
// A step-down needs several commits and blocks all reads meanwhile, so it is not requested from a Vault that commits
// late. A stop follows it if no peer takes over, or if clients would keep waiting on a port that is blocked entirely.
//
// The pod is unsealed at once and keeps its vote. A longer election timeout would keep it from leading, but also from
// voting when a peer fails. With a slow disk its log lags, so it loses elections. An unreachable pod can win one, and
// then steps down again. For that, one fit peer is enough, because a step-down removes no vote.
package degraded
