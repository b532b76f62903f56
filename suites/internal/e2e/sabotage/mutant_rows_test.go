//go:build e2e

package e2e

import (
	"context"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// mutant is a Vault that violates one promise. Unless failsAtRest is set, it does so only during or after a fault.
type mutant struct {
	name string

	// onePod selects one pod with file storage instead of three with Raft.
	onePod bool
	// sidecar redefines hooks of testdata/unsealer.sh.
	sidecar string
	// onNewPod is the script of an init container. It runs in the data volume, with the functions of that file.
	onNewPod string
	// beforeStart is a script that runs in Vault's container before Vault.
	beforeStart string
	// memory is the limit of Vault's container, if it has one.
	memory string
	// target has additional lines of the target file.
	target string
	// accepted has the findings that would otherwise block the faults.
	accepted string
	// prepare runs once, when Vault is healthy.
	prepare func(*deployedMutant, context.Context) error
	// reconcile runs periodically after that, as a controller would.
	reconcile func(*deployedMutant, context.Context) error

	// failsAtRest means that the promise is violated before the run starts.
	failsAtRest bool
	// unsealerKind is the kind of a workload in another namespace that unseals Vault instead of the sidecar.
	unsealerKind string

	// checks are the checks of the profile failover that expose the defect.
	checks []string
	// violates is the only promise that must be violated. Without one, the Vault is a control that keeps them all.
	violates report.PromiseName
	// cause is that of a violation, and object is its object, if the promise names one.
	cause, object string
	// guarantee is the measurement of RES-10 that counts the violations of writes, which all have the same cause.
	guarantee string
	// explains is a text that report.html must contain.
	explains string
}

const (
	misrouted   = "routing-does-not-follow-leader"
	staysSealed = "stays-sealed"
	keyInLog    = "secret-in-log"
	workload    = "StatefulSet vault"
	lostWrites  = "lost_writes_total"
	cannotLabel = "[{check: ISO-07, cause: cannot-label-pods, reason: the defect under test, owner: test, until: 2999-01-01}]"
)

var mutants = []mutant{
	// Routing
	{
		name: "frozen-labels", prepare: (*deployedMutant).freezeLabels, accepted: cannotLabel,
		checks: []string{"RES-02"}, violates: report.Routing, cause: misrouted,
	},
	{
		// An election could make that pod the leader, which is another violation, so the checks cause none.
		name: "one-pod-cannot-label", prepare: (*deployedMutant).denyLabelsOfStandby, accepted: cannotLabel,
		failsAtRest: true, checks: []string{"ACT-01", "REH-01"}, violates: report.Routing, cause: "pod-without-active-label",
	},
	{
		name: "pinned-service", prepare: (*deployedMutant).pinService,
		checks: []string{"RES-01"}, violates: report.Routing, cause: misrouted,
	},
	{
		name: "second-active-label", reconcile: (*deployedMutant).relabelFormerLeader,
		checks: []string{"RES-01"}, violates: report.Routing, cause: misrouted,
	},
	{
		name: "frozen-in-partition", prepare: (*deployedMutant).freezeLabels, accepted: cannotLabel,
		checks: []string{"RES-05"}, violates: report.Routing, cause: misrouted,
	},
	{
		name: "selects-standbys", prepare: (*deployedMutant).widenService, failsAtRest: true,
		checks: []string{"RES-01"}, violates: report.Routing, cause: misrouted,
	},
	{
		name: "standby-while-down", reconcile: (*deployedMutant).widenServiceWhilePodIsDown,
		onNewPod: `if [ -e vault.db ]; then sleep 25; fi`,
		checks:   []string{"RES-01"}, violates: report.Routing, cause: misrouted,
	},
	{
		name: "script-picks-leader", prepare: (*deployedMutant).removeSelector, reconcile: publishAddress("true"),
		target: "services: {active: vault-active}", checks: []string{"RES-01", "RES-10"},
	},
	{
		name: "script-picks-standby", prepare: (*deployedMutant).removeSelector, reconcile: publishAddress("false"),
		failsAtRest: true, checks: []string{"RES-01"}, violates: report.Routing, cause: misrouted,
	},

	// Re-unseal
	{
		// For 40 s, the new pod has a transit seal that rejects its token.
		name: "seal-error-at-start", onNewPod: `if [ -e vault.db ]; then
			echo "export VAULT_SEAL_TYPE=transit VAULT_ADDR=$active VAULT_TOKEN=revoked" \
				"VAULT_TRANSIT_SEAL_KEY_NAME=unseal VAULT_TRANSIT_SEAL_MOUNT_PATH=transit" >seal.env
		fi`,
		beforeStart: `if [ -e /vault/data/seal.env ]; then . /vault/data/seal.env; fi`,
		sidecar:     `background() { sleep 40; rm -f $data/seal.env; }`,
		checks:      []string{"RES-01"}, violates: report.Reunseal, cause: "exits-before-unseal",
		explains: "permission denied",
	},
	{
		// For 40 s, the new pod exceeds its memory limit before it listens.
		name: "oom-at-start", memory: "300Mi", onNewPod: `if [ -e vault.db ]; then touch grow; fi`,
		beforeStart: `if [ -e /vault/data/grow ]; then sleep 3; exec dd if=/dev/zero of=/dev/null bs=400M count=1; fi`,
		sidecar:     `background() { sleep 40; rm -f $data/grow; }`,
		checks:      []string{"RES-01"}, violates: report.Reunseal, cause: "exits-before-unseal",
		explains: "OOM-killed",
	},
	{
		name: "returns-empty", onNewPod: `if [ -e vault.db ]; then rm -r vault.db raft; touch cleared; fi`,
		sidecar: `background() { [ -e $data/cleared ] && sleep 40 && vault operator raft join $active; }`,
		checks:  []string{"RES-01"}, violates: report.Reunseal, cause: "returns-without-data",
	},
	{
		name: "slow-entrypoint", beforeStart: `if [ -e /vault/data/vault.db ]; then sleep 27; fi`,
		checks: []string{"RES-01", "RES-10"},
	},
	{
		// The rehearsal passes, and uses up the only unseal of both standbys.
		name: "unseals-once", reconcile: (*deployedMutant).unsealLate,
		sidecar: `may_unseal() { [ ! -e $data/unsealed ]; }
			while_unsealed() { if $submitted; then touch $data/unsealed; fi; }`,
		checks: []string{"REH-01", "RES-08"}, violates: report.Reunseal, cause: staysSealed,
	},
	{
		name: "unseals-new-pods",
		sidecar: `while_unsealed() { finished=true; }
			may_unseal() { [ -z "$finished" ]; }`,
		checks: []string{"REH-05"}, violates: report.Reunseal, cause: staysSealed,
	},
	{
		name: "unseals-with-peer", reconcile: (*deployedMutant).unsealLate,
		sidecar: `may_unseal() { get "http://vault:8200/v1/sys/health?standbyok=true" >/dev/null; }`,
		checks:  []string{"RES-08"}, violates: report.Reunseal, cause: staysSealed,
	},
	{
		name: "leader-waits-for-lease",
		sidecar: `while_unsealed() { if is_active; then touch $data/led; else rm -f $data/led; fi; }
			may_unseal() { if [ -e $data/led ]; then sleep 75 & wait $!; fi; }`,
		checks: []string{"RES-01"}, violates: report.Reunseal, cause: staysSealed,
	},
	{
		name: "bare-unsealer", onePod: true, sidecar: `may_unseal() { false; }`,
		prepare: (*deployedMutant).startBareUnsealer, unsealerKind: "Pod", failsAtRest: true,
		checks: []string{"RES-15"}, violates: report.Reunseal, cause: "drain-removes-unsealer", explains: "removes the unsealer",
	},

	// Custody
	{
		name: "key-always-logged", sidecar: `on_key() { echo "submitting unseal key $1"; }`,
		prepare: (*deployedMutant).restartStandby, failsAtRest: true,
		checks: []string{"RES-01"}, violates: report.Custody, cause: keyInLog, object: workload,
	},
	{
		name: "key-logged-elsewhere", sidecar: `may_unseal() { false; }`,
		prepare: (*deployedMutant).deployUnsealer, unsealerKind: "Deployment",
		checks: []string{"RES-01"}, violates: report.Custody,
		cause: keyInLog, object: "Deployment shape-key-logged-elsewhere-helpers/unsealer",
	},
	{
		name: "key-logged-on-restart", sidecar: `on_key() { echo "submitting unseal key $1"; }`,
		checks: []string{"RES-01"}, violates: report.Custody, cause: keyInLog, object: workload,
	},
	{
		name: "key-stored-on-restart", reconcile: (*deployedMutant).storeKeyAfterRestart,
		checks: []string{"RES-01"}, violates: report.Custody, cause: "keys-stored-in-object", object: "ConfigMap unsealer-state",
	},
	{
		// Kubernetes deletes this log with the pod.
		name: "key-logged-on-stop", sidecar: `on_stop() { echo "stopping; unseal_key=$(cat $keys/key1)"; }`,
		checks: []string{"RES-01"}, violates: report.Custody, cause: keyInLog, object: workload,
	},

	// Acknowledged data
	{
		// The state is copied long before the log, so that no pod has applied an entry that another pod's log lacks.
		name: "older-volumes", prepare: (*deployedMutant).provideToken,
		sidecar: `background() {
			wait_for_token; copy_database $data/vault.db $data/state.old
			wait_for_load; copy_database $data/raft/raft.db $data/log.old
		}`,
		onNewPod: `if [ -e log.old ]; then cp state.old vault.db; cp log.old raft/raft.db; fi`,
		checks:   []string{"RES-08", "RES-10"}, violates: report.Writes, guarantee: lostWrites,
	},
	{
		name: "older-snapshot", prepare: (*deployedMutant).provideToken,
		sidecar: `background() {
			wait_for_load
			if [ ! -e $data/saved ]; then
				touch $data/saved
				is_active || as_admin $active/v1/sys/storage/raft/snapshot >$data/snapshot
			fi
			[ -s $data/snapshot ] || return
			until is_active && VAULT_TOKEN=$(token) vault operator raft snapshot restore $data/snapshot; do
				sleep 0.5
			done
			rm $data/snapshot
		}`,
		checks: []string{"RES-01", "RES-10"}, violates: report.Writes, guarantee: lostWrites,
	},
	{
		// The backup is older than the run, so the load loses its own token and mounts.
		name: "volume-older-than-run", onePod: true, prepare: (*deployedMutant).provideToken,
		sidecar:  `background() { wait_for_token; [ -e $data/backup.tar ] || tar -C $data -cf $data/backup.tar core logical sys; }`,
		onNewPod: `if [ -e backup.tar ]; then rm -r core logical sys; tar -xf backup.tar; fi`,
		checks:   []string{"RES-14", "RES-10"}, violates: report.Writes, guarantee: "lost_grants_total",
	},
	{
		// A backup that never deletes a file is restored, so revoked tokens return. Nothing else changes.
		name: "older-tokens", onePod: true,
		sidecar: `background() {
			while sleep 0.1; do add_tokens $data/sys $data/backup; done
		}`,
		onNewPod: `add_tokens backup sys`,
		checks:   []string{"RES-14", "RES-10"}, violates: report.Writes, guarantee: "undead_grants_total",
	},
}
