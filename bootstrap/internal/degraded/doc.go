// Package degraded moves leadership away from an active Vault that cannot serve although Raft's heartbeats continue, and
// keeps a degraded standby from counting as ready.
//
// # The active pod
//
// Once a second, the sidecar has Vault's container test its log and write a block to the data volume, and has each peer's
// sidecar connect to Vault's client port. That needs no token, and causes no Raft write or audit record.
// A defect, a lost connection or the end of the clients' writes starts a series of thorough examinations.
// They compare this pod with its peers, and test a commit by renewing the handover token. Only a timeout is a late
// commit: a 403, a 429 or any other response is not. The function decide applies the first matching row:
//
//	observation                                                      action
//	Vault loads, restores, stops, or is too busy to report its role  none
//	in one of the last 3 examinations, the commit was in time and a  none
//	peer lost no connection
//	commits are late, but this pod's disk and log work               report
//	any pod moved in the last 12 s, or in the last 5 min if the      report
//	pods have moved 6 times in quick succession
//	a peer moved in the last 5 min, and this pod has not served      report
//	well since, so the cause may follow the leader
//	commits are late since a takeover in the last minute, so         report
//	Vault may be restoring leases
//	a peer is silent, sealed, stopping or behind, has a slow disk,   report
//	cannot reach the other peer's client port or Raft port, or
//	follows another leader
//	the voters are not exactly these three pods, or this pod could   report
//	not start or unseal after a stop
//	Vault is unreachable                                             step down
//	otherwise                                                        stop Vault
//
// A step-down needs several commits and blocks all reads meanwhile, so it is not requested from a Vault that commits
// late. A stop follows it if no peer takes over, or if clients would keep waiting on a port that is blocked entirely.
//
// The pod is unsealed at once and keeps its vote. A longer election timeout would keep it from leading, but also from
// voting when a peer fails. With a slow disk its log lags, so it loses elections. An unreachable pod can win one, and
// then steps down again. For that, one fit peer is enough, because a step-down removes no vote.
//
// # A standby
//
// A standby becomes ready only if it is a voter, hears from a Raft leader, and passes the same tests of its disk, log and
// client port. It repeats them every three seconds. A ready standby that fails them stays ready unless both peers are
// fit, because the PodDisruptionBudget does not protect an unready pod, and the quorum may depend on this one. No quorum
// depends on a standby that has no leader or trails it, so that one always becomes unready.
//
// A standby that passes the tests but has not caught up renews the handover token once, so that it has a new entry to
// receive.
//
// # A peer without its sidecar
//
// Such a pod is not in the Service, and could not be unsealed again. Its supervisor therefore notifies the other
// sidecars, whose pods then let it vote before they campaign. It still wins if it has the longer Raft log, and it may
// already be active. Its supervisor then has one standby's sidecar request the step-down, which keeps its vote.
package degraded
