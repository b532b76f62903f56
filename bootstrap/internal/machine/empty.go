package machine

import (
	"fmt"
	"strings"

	"github.com/vaultproof/vaultproof/bootstrap/keys"
)

// emptyRows apply to an uninitialized Vault.
var emptyRows = []Row{
	{Name: "empty-not-first", State: Waiting, Pace: Fast, When: func(f Facts) bool { return !f.Initialised && f.Ordinal != 0 },
		Why: fixedText("this Vault is empty and is not ordinal 0, so it is waiting to join the cluster: Raft's retry_join joins it as soon as an active pod is reachable")},
	{Name: "empty-copy", State: Waiting, Pace: Slow, When: func(f Facts) bool { return !f.Initialised && f.Copy },
		Why: fixedText("this Vault is an empty copy, so it is never initialized: it waits for a snapshot, or joins a pod that has one")},
	{Name: "empty-uninspected", State: Uninitialised, Step: Inspect, Pace: Now, When: func(f Facts) bool { return !f.Initialised && !f.Inspected },
		Trouble: custody, Why: withCustody("this Vault is empty; checking the key store to determine whether it can be initialized")},
	{Name: "empty-peer-has-data", State: Waiting, Step: Inspect, Pace: Slow, When: func(f Facts) bool { return !f.Initialised && f.PeerData != "" },
		Why: func(f Facts) string {
			return "this Vault is empty, but " + f.PeerData + " has data, so it waits for Raft's retry_join and will not be initialized"
		}},
	{Name: "empty-foreign-claim", State: Blocked, Step: Inspect, Pace: Slow, When: func(f Facts) bool { return !f.Initialised && f.foreign() },
		Why: func(f Facts) string {
			return fmt.Sprintf("secret %s shows that %s has claimed the initialization of this Vault (since %s), but this pod is %s. Two deployments might be using the same --custody-prefix: give this one its own prefix, or delete that secret if its holder no longer exists",
				f.Prefix+"-init-claim", f.Claimant, stamp(f.ClaimAt), f.Holder)
		}},
	{Name: "empty-keys-exist", State: Waiting, Step: Inspect, Pace: Slow, When: func(f Facts) bool { return !f.Initialised && f.used() },
		Why: func(f Facts) string {
			return fmt.Sprintf("this Vault is empty, but the key store contains the keys of an initialized Vault (%d of %d unseal keys, %s), so it waits for Raft's retry_join and will not be initialized. If the keys belong to another running deployment, give this one (%s) its own --custody-prefix. If that Vault's data is permanently lost, restore a snapshot, or start over with an empty Vault: %s",
				f.KeyShares, f.Shares, claimed(f), f.Holder, deleteKeysAdvice(f))
		}},
	{Name: "empty-unproven", State: Uninitialised, Step: Prove, Pace: Now, When: func(f Facts) bool { return !f.Initialised && !f.Proven },
		Trouble: custody, Why: withCustody("this Vault is empty and this pod can initialize it; first verifying that the key store can write a secret and read it back")},
	{Name: "empty-unclaimed", State: CustodyProven, Step: Take, Pace: Now, When: func(f Facts) bool { return !f.Initialised && f.Claimant == "" },
		Trouble: custody, Why: withCustody("the key store works; claiming the initialization")},
	{Name: "empty-unmarked", State: InitClaimed, Step: Mark, Pace: Now, When: func(f Facts) bool { return !f.Initialised && f.Markers && (!f.begun() || f.Rebuild) },
		Trouble: marking, Why: with("this pod holds the initialization claim; marking the storage as new, so that a crash before the keys reach the key store can be detected", marking)},
	{Name: "empty-lost-keys", State: InitClaimed, Step: Retire, Pace: Now, When: func(f Facts) bool { return !f.Initialised && f.Markers && f.LiveKeys > 0 },
		Trouble: custody, Why: withCustody("this pod holds the initialization claim, and the key store contains keys from an earlier attempt whose Vault was never unsealed; disabling those versions")},
	{Name: "empty-claimed", State: InitClaimed, Step: Init, Pace: Now, When: func(f Facts) bool { return !f.Initialised },
		Trouble: initFailed, Why: either("this pod holds the initialization claim; initializing Vault",
			"this pod holds the initialization claim, but Vault rejected the initialization; retrying: ", initFailed)},
}

// deleteKeysAdvice explains how to delete the keys of a Vault whose data is lost. It lists each secret, because another
// Vault's secret names may start with the same prefix.
func deleteKeysAdvice(f Facts) string {
	ring := keys.Ring{Prefix: f.Prefix}
	ids := []string{ring.Root(), ring.Provisioner(), ring.Handover(), ring.Snapshot()}
	for i := range f.Shares {
		ids = append(ids, ring.Share(i))
	}
	return fmt.Sprintf("delete the secrets %s, and %s last. If Terraform created them, delete them while no Vault pod is running, and apply Terraform again before a pod starts",
		strings.Join(ids, ", "), ring.ClaimID())
}

// claimed describes which pod initialized the Vault whose keys are in the key store, and when.
func claimed(f Facts) string {
	switch {
	case f.Claimant == "":
		return "no initialization claim"
	case f.ClaimDone:
		return fmt.Sprintf("initialized by %s, %s", f.Claimant, stamp(f.ClaimAt))
	}
	return fmt.Sprintf("claimed by %s, %s, but not completed", f.Claimant, stamp(f.ClaimAt))
}
