package nextstart

import (
	"cmp"
	"errors"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

// The ways in which a change of the hardened stack's settings breaks an existing Vault.
var (
	keysMoved = conformance.Cause{
		ID: "key-location-changed", Problem: "A restarted pod would not find Vault's keys",
		Fix: "Restore custody.project and custody.prefix. If you have copied the keys to the new location, accept this finding.",
	}
	snapshotsRemoved = conformance.Cause{
		ID: "snapshots-removed", Risk: conformance.RiskData, Problem: "Vault no longer takes snapshots",
		Fix: "Restore the setting snapshots. If something else backs up Vault, accept this finding.",
	}
	becomesCopy = conformance.Cause{
		ID: "becomes-copy", Problem: "Vault loses access to its backends",
		Fix: "Remove the setting copy, and deploy the copy in another namespace.",
	}
	endsCopy = conformance.Cause{
		ID: "copy-no-longer-isolated", Problem: "A copy would revoke the leases of its source",
		Fix: "Restore the setting copy. If the source is permanently stopped, accept this finding.",
	}
)

// stackVariables are the sidecar's variables, by their key in ConfigMap vault-custody.
var stackVariables = map[string]string{
	"endpoint": "CUSTODY_ENDPOINT", "project": "CUSTODY_PROJECT", "audience": "CUSTODY_AUDIENCE", "prefix": "CUSTODY_PREFIX",
	"snapshots": "SNAPSHOT_URL", "copy": "COPY",
}

// stackSettings returns ConfigMap vault-custody as the sidecar gets it, because a patch may rename it or override a
// variable. It returns nil for a Vault without the sidecar.
func (v Revision) stackSettings() (map[string]string, error) {
	for _, c := range podspec.Containers(&v.Spec) {
		variables := v.Environment(*c)
		if _, isSidecar := variables[stackVariables["project"]]; !isSidecar {
			continue
		}
		settings := map[string]string{}
		var unread error
		for key, name := range stackVariables {
			settings[key], unread = variables[name].Value, cmp.Or(unread, variables[name].Err)
		}
		return settings, unread
	}
	return nil, nil
}

// checkStackSettings reports the changes that `vaultproof deploy` refuses, which a GitOps tool would apply.
func (t *transition) checkStackSettings() {
	const where = "ConfigMap vault-custody"
	old, oldErr := t.old.stackSettings()
	next, nextErr := t.next.stackSettings()
	if old == nil {
		return
	}
	if err := cmp.Or(oldErr, nextErr); err != nil {
		t.skip(Seal, "the location of the keys", err)
		return
	}
	if next == nil {
		t.skip(Seal, "the location of the keys", errors.New("the new manifests do not show it"))
		return
	}
	change := stack.CompareSettings(old, next)
	if change.MovesKeys {
		t.failFor(keysMoved.Of(next["project"]+"/"+next["prefix"]), Seal, where,
			"Vault has its keys in project %s with the prefix %s, but the sidecar would search project %s for the prefix %s",
			shown(old["project"]), shown(old["prefix"]), shown(next["project"]), shown(next["prefix"]))
	}
	if change.EndsSnapshots {
		t.failFor(snapshotsRemoved, Settings, where, "snapshots becomes empty, so the sidecar no longer backs up Vault")
	}
	if change.BecomesCopy {
		t.failFor(becomesCopy, Settings, where, "copy is new, so a restarted pod cannot connect to Vault's backends")
	}
	if change.EndsCopy {
		t.failFor(endsCopy, Settings, where, "copy is removed, so a restarted pod revokes leases that the source may still use")
	}
	for _, key := range []string{"endpoint", "audience"} {
		if old[key] != next[key] {
			t.Warn("%s: %s changes: confirm that the key store has the same keys, and accepts the pods' tokens", where, key)
		}
	}
}
