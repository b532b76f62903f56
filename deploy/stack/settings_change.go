package stack

import "cmp"

// SettingsChange has the differences between two versions of ConfigMap vault-custody that harm a Vault with data.
// Not intended for use outside vaultproof.
type SettingsChange struct {
	// MovesKeys means that the sidecars read other secrets, so a restarted pod stays sealed.
	MovesKeys bool
	// BecomesCopy means that Vault loses access to its backends. EndsCopy means that it revokes its source's leases.
	BecomesCopy, EndsCopy bool
	// EndsSnapshots means that Vault takes no more snapshots. [Deploy] requires [NoSnapshots] for that.
	EndsSnapshots bool
}

// CompareSettings compares the data of ConfigMap vault-custody, for [Deploy] and for the gate of a change of manifests.
// Not intended for use outside vaultproof.
func CompareSettings(deployed, next map[string]string) SettingsChange {
	prefix := func(settings map[string]string) string { return cmp.Or(settings["prefix"], DefaultPrefix) }
	return SettingsChange{
		MovesKeys:     deployed["project"] != next["project"] || prefix(deployed) != prefix(next),
		BecomesCopy:   deployed[copyField] == "" && next[copyField] != "",
		EndsCopy:      deployed[copyField] != "" && next[copyField] == "",
		EndsSnapshots: deployed[snapshotsField] != "" && next[snapshotsField] == "",
	}
}

// changeOf returns how these options change the result of deployedSettings.
func (o Options) changeOf(deployed map[string]string) SettingsChange {
	next := map[string]string{"project": o.Custody.Project, "prefix": o.Custody.Prefix, snapshotsField: o.snapshotURL()}
	if o.Copy {
		next[copyField] = "true"
	}
	return CompareSettings(deployed, next)
}
