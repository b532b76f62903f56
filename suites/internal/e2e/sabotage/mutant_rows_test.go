//go:build e2e

package e2e

import "context"

// mutant is a Vault that is healthy at rest, and breaks a promise only during or after a fault.
type mutant struct {
	name string

	// onePod selects one pod with file storage instead of three with Raft.
	onePod bool
	// sidecar redefines hooks of testdata/unsealer.sh.
	sidecar string
	// onNewPod is the script of an init container. It runs in the data volume, with the functions of that file.
	onNewPod string
	// prepare runs once, when Vault is healthy.
	prepare func(*deployedMutant, context.Context) error
	// reconcile runs periodically after that, as a controller would.
	reconcile func(*deployedMutant, context.Context) error
	// staysSealed means that the test must unseal Vault after the checks.
	staysSealed bool

	// checks are the IDs of the checks to run.
	checks []string
	// failure is the check that must fail.
	failure string
	// cause has regular expressions that its reason must match. LEADER stands for the pod that was active at rest.
	cause []string
}

const lostWrites = `"acknowledged writes are not lost" was violated`

var mutants = []mutant{
	// Routing
	{
		name: "frozen-labels", prepare: (*deployedMutant).freezeLabels,
		checks: []string{"RES-02", "ACT-04"}, failure: "ACT-04", cause: []string{"LEADER", "label"},
	},
	{
		name: "pinned-service", prepare: (*deployedMutant).pinService,
		checks: []string{"RES-01", "ACT-04"}, failure: "ACT-04", cause: []string{"LEADER", "Service vault-active"},
	},
	{
		name: "second-active-label", reconcile: (*deployedMutant).relabelFormerLeader,
		checks: []string{"RES-01", "ACT-04"}, failure: "ACT-04", cause: []string{"LEADER", "label"},
	},
	{
		name: "frozen-in-partition", prepare: (*deployedMutant).freezeLabels,
		checks: []string{"RES-05", "ACT-04"}, failure: "RES-05", cause: []string{"not served until the run undid the fault"},
	},

	// Re-unseal
	{
		// The rehearsal passes, and uses up the only unseal of both standbys.
		name: "unseals-once", staysSealed: true,
		sidecar: `may_unseal() { [ ! -e $data/unsealed ]; }
			while_unsealed() { if $submitted; then touch $data/unsealed; fi; }`,
		checks: []string{"REH-01", "RES-08"}, failure: "RES-08", cause: []string{`vault-\d is sealed`, "did not unseal"},
	},
	{
		name: "unseals-new-pods",
		sidecar: `while_unsealed() { finished=true; }
			may_unseal() { [ -z "$finished" ]; }`,
		checks: []string{"REH-05"}, failure: "REH-05",
		cause: []string{"container restarted in the same pod", "not unsealed", "a replacement pod was unsealed"},
	},
	{
		name: "unseals-with-peer", staysSealed: true,
		sidecar: `may_unseal() { get "http://vault:8200/v1/sys/health?standbyok=true" >/dev/null; }`,
		checks:  []string{"RES-08"}, failure: "RES-08", cause: []string{`vault-\d is sealed`, "did not unseal"},
	},

	// Custody
	{
		name: "key-logged-on-restart", sidecar: `on_key() { echo "submitting unseal key $1"; }`,
		checks: []string{"RES-01", "OPS-08"}, failure: "OPS-08", cause: []string{"LEADER", "unseal key"},
	},
	{
		name: "key-stored-on-restart", reconcile: (*deployedMutant).storeKeyAfterRestart,
		checks: []string{"RES-01", "ISO-11"}, failure: "ISO-11", cause: []string{"ConfigMap .*unsealer-state", "unseal key"},
	},
	{
		// Kubernetes deletes this log with the pod.
		name: "key-logged-on-stop", sidecar: `on_stop() { echo "stopping; unseal_key=$(cat $keys/key1)"; }`,
		checks: []string{"RES-01", "OPS-08"}, failure: "OPS-08", cause: []string{"LEADER", "unseal key"},
	},

	// Acknowledged data
	{
		// The state is copied long before the log, so that no pod has applied an entry that another pod's log lacks.
		name: "older-volumes", prepare: (*deployedMutant).provideToken,
		sidecar: `background() {
			wait_for_token; copy_database $data/vault.db $data/state.old
			wait_for_load; copy_database $data/raft/raft.db $data/log.old
		}`,
		onNewPod: `if [ -e log.old ]; then mv state.old vault.db; mv log.old raft/raft.db; fi`,
		checks:   []string{"RES-08", "RES-10"}, failure: "RES-10", cause: []string{lostWrites},
	},
	{
		name: "older-snapshot", prepare: (*deployedMutant).provideToken,
		sidecar: `background() {
			wait_for_load
			is_active && return
			as_admin $active/v1/sys/storage/raft/snapshot >/tmp/snapshot
			until is_active && VAULT_TOKEN=$(cat /tmp/token) vault operator raft snapshot restore /tmp/snapshot; do
				sleep 0.5
			done
		}`,
		checks: []string{"RES-01", "RES-10"}, failure: "RES-10", cause: []string{lostWrites},
	},
	{
		// The backup is older than the run, so the load loses its own token and mounts.
		name: "volume-older-than-run", onePod: true, prepare: (*deployedMutant).provideToken,
		sidecar:  `background() { wait_for_token; tar -C $data -cf $data/backup.tar core logical sys; }`,
		onNewPod: `if [ -e backup.tar ]; then rm -r core logical sys; tar -xf backup.tar; fi`,
		checks:   []string{"RES-14", "RES-10"}, failure: "RES-10", cause: []string{"returned with older data"},
	},
	{
		// A backup that never deletes a file is restored, so revoked tokens return. Nothing else changes.
		name: "older-tokens", onePod: true,
		sidecar: `background() {
			while sleep 0.1; do add_tokens $data/sys $data/backup; done
		}`,
		onNewPod: `add_tokens backup sys`,
		checks:   []string{"RES-14", "RES-10"}, failure: "RES-10",
		cause: []string{`"revoked tokens and leases stay revoked" was violated`},
	},
}
