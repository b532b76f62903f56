package machine

import "github.com/vaultproof/vaultproof/bootstrap/internal/storage"

const brokenRestore = "a snapshot restore was interrupted, and this Vault is unsealed with temporary keys that no longer exist; its storage will be wiped the next time Vault starts"

// openRows are for an unsealed Vault.
var openRows = []Row{
	{Name: "open-restored", State: Unsealed, Step: Settle, Pace: Now, When: func(f Facts) bool { return f.Loaded },
		Trouble: marking, Why: with("a snapshot was restored and Vault was unsealed with the keys in the key store; removing the restore marker", marking)},
	{Name: "open-marked", State: Unsealed, Step: Settle, Pace: Now, When: func(f Facts) bool { return f.Fresh == storage.Init || (f.Rebuild && f.Fresh == "") },
		Trouble: marking, Why: with("Vault is unsealed although its storage is marked as never unsealed; removing the marker, because this storage must no longer be wiped", marking)},
	{Name: "open-restore-uninspected", State: Unsealed, Step: Inspect, Pace: Now, When: func(f Facts) bool { return f.Fresh == storage.Restore && !f.Inspected },
		Trouble: custody, Why: withCustody("a snapshot restore was interrupted; checking whether it is safe to wipe the storage")},
	{Name: "open-restore-broken", State: Rebuilding, Step: Rebuild, Pace: Slow, When: func(f Facts) bool {
		return f.Fresh == storage.Restore && f.PeerData == "" && !f.Held && !f.Storage.Is()
	}, Trouble: rebuildProblem, Why: func(f Facts) string {
		return emptied(brokenRestore+"; after that, run bootstrap restore again", f)
	}},
	{Name: "open-restore-blocked", State: Blocked, Step: Inspect, Pace: Slow, When: func(f Facts) bool { return f.Fresh == storage.Restore },
		Trouble: custody, Why: func(f Facts) string {
			if f.PeerData != "" {
				return brokenRestore + ". " + f.PeerData + " has data, so the sidecar takes no action: delete pod " + f.Pod + " so that it rejoins the cluster"
			}
			return brokenRestore + ". Pod " + f.Pod + " has a hold annotation or its storage markers are unreadable, so the sidecar takes no action: delete the pod, then run bootstrap restore again"
		}},
	{Name: "open-roleless", State: Unsealed, Pace: Fast, When: func(f Facts) bool { return f.Role == Unknown },
		Why: fixedText("Vault is unsealed; checking whether it is active")},
	{Name: "open-quorum-lost", State: Blocked, Pace: Watch,
		When: func(f Facts) bool { return f.Role == Standby && f.LostPeers != "" }, Why: quorumLost},
	{Name: "open-standby", State: Serving, Pace: Watch, When: func(f Facts) bool { return f.Role == Standby },
		Why: fixedText("Vault is unsealed and is a standby")},
	{Name: "open-rotating", State: Serving, Pace: Watch, When: func(f Facts) bool { return f.Rotating },
		Why: fixedText("Vault is unsealed and active, and its keys are being rotated")},
	{Name: "open-unprovisioned", State: Unsealed, Step: Provision, Pace: Now, When: func(f Facts) bool { return !f.Provisioned },
		Trouble: provisioning,
		Why: either("Vault is unsealed and active; checking policies, audit devices and the provisioner token",
			"Vault is unsealed and active, but provisioning is incomplete; retrying: ", provisioning)},
	{Name: "open-renew", State: Provisioned, Step: Renew, Pace: Now, When: func(f Facts) bool { return f.RenewDue },
		Trouble: provisioning, Why: either("the provisioner token is due for renewal",
			"cannot renew the provisioner token; retrying: ", provisioning)},
	{Name: "open-active", State: Serving, Pace: Watch, When: func(Facts) bool { return true },
		Trouble: provisioning, Why: either("Vault is unsealed, active and provisioned",
			"Vault is unsealed, active and provisioned, with a warning: ", provisioning)},
}

func quorumLost(f Facts) string {
	return "Raft has lost its quorum, because the other pods' volumes are gone. This pod has the only data, so keep its " +
		"PVC. If it was a standby, it can lack the newest writes. To recover from it, run: " +
		bootstrapCommand(f) + " recover-quorum --lost-pods " + f.LostPeers
}
