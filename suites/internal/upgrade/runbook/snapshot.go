package runbook

import "github.com/vaultproof/vaultproof/pkg/base/shell"

// defineChecksum defines a function that prints the SHA-256 of its input, or fails. macOS may have only shasum.
const defineChecksum = `checksum() { { sha256sum 2> /dev/null || shasum -a 256; } | grep -Eo '^[0-9a-f]{64}'; }`

// defineVerifySnapshot defines a function that accepts only a complete snapshot. An interrupted stream or a
// full disk leaves a truncated archive. If the seal fails, Vault writes a valid archive whose last file,
// SHA256SUMS.sealed, is missing or empty.
var defineVerifySnapshot = subshellFunction("verify_snapshot",
	`file=$1`,
	`extract() { tar -xzOf - "$1" < "$file"; }`,
	`intact() { extract SHA256SUMS | grep -qxF "$(extract "$1" | checksum)  $1"; }`,
	`gzip -t < "$file" && test "$(extract SHA256SUMS.sealed | wc -c)" -gt 0 && intact meta.json && intact state.bin || `+
		abort("%s is missing or is not a complete Raft snapshot.", `"$file"`))

// defineSaveSnapshot defines a function that saves a snapshot to a new file, which gets its name only when verified.
func (v Vault) defineSaveSnapshot() string {
	pod := v.pod(0)
	if v.Active != "" {
		pod = "$(" + v.Kubectl("get pod -l %s -o name", shell.Quote(v.Selector+","+v.Active+"=true")) + ")"
	}
	save := v.inVault(`"$pod"`, "-i ", "VAULT_TOKEN=$(cat) "+v.Program+" operator raft snapshot save /dev/stdout")
	return subshellFunction("save_snapshot",
		`test ! -e "$1" || `+abort("%s already exists. Move it, or run this step in another directory.", `"$1"`),
		"pod="+pod+` && part=$(mktemp "$1.part-XXXXXX") || exit`,
		`trap 'rm -f "$part"' EXIT`,
		`printf %s "$VAULT_TOKEN" | `+save+` > "$part" && verify_snapshot "$part" || exit`,
		// Some versions of mv -n succeed without moving the file.
		`mv -n "$part" "$1" && test ! -e "$part" && `+v.recordOriginCommand()+` && printf 'Saved %s.\n' "$1" >&2`)
}

// Before returns the step that saves a Raft snapshot before an upgrade. A rollback is impossible without it.
func (v Vault) Before() Step {
	return v.step("Before the upgrade, save a snapshot. The token needs permission to read sys/storage/raft/snapshot",
		readToken,
		all("No snapshot was saved to "+v.Snapshot+". Fix the error above and repeat this step.",
			"save_snapshot "+localFile(v.Snapshot)),
	).using(defineChecksum, defineVerifySnapshot, v.defineSaveSnapshot())
}

// defineUnusedName numbers the snapshots of a repeated rollback, because only the first may have the later writes.
const defineUnusedName = `unused_name() ( name=$1.snap; n=1; ` +
	`while test -e "$name"; do n=$((n + 1)); name=$1-$n.snap; done; echo "$name" )`

// confirmUnsaved permits a rollback of a Vault that is down.
const confirmUnsaved = `confirm_cluster 'The current data was not saved, so the rollback permanently loses all later writes.'`

// unsavedMarker is a file that exists after saveCurrentStep has failed, until the operator accepts the loss.
func (v Vault) unsavedMarker() string { return localFile(v.Snapshot + ".unsaved") }

// saveCurrentStep saves the data that the rollback is about to delete.
func (v Vault) saveCurrentStep() Step {
	why := "To roll back, first save the current data if Vault still responds. " +
		"The pre-upgrade snapshot does not contain later writes"
	return v.step(why, readToken,
		all("No snapshot of the current data was saved. Fix the error above and repeat this step.",
			"touch "+v.unsavedMarker(), verifyTarget,
			`{ save_snapshot "$(unused_name after-upgrade)" || `+confirmUnsaved+"; }", "rm "+v.unsavedMarker()),
	).using(defineChecksum, defineVerifySnapshot, v.defineSaveSnapshot(), defineUnusedName, v.defineConfirmCluster())
}
