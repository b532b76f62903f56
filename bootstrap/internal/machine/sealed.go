package machine

import (
	"fmt"
	"strings"

	"github.com/vaultproof/vaultproof/bootstrap/internal/storage"
)

// sealedRows apply to an initialized, sealed Vault.
var sealedRows = []Row{
	{Name: "sealed-held", State: Held, Pace: Watch, When: func(f Facts) bool { return f.Sealed && f.Held },
		Trouble: hold, Why: held},

	// Determine whether this storage was ever unsealed.
	{Name: "sealed-storage-unread", State: Blocked, Pace: Slow, When: func(f Facts) bool { return f.Sealed && f.Storage.Is() },
		Trouble: func(f Facts) Trouble { return f.Storage }, Why: func(f Facts) string {
			return "Vault is sealed, and the sidecar cannot determine whether its storage was ever unsealed, so it neither unseals nor wipes it: " + f.Storage.Text +
				". If this Vault has data, remove that marker file; if it never had data, delete the PVC of " + f.Pod + " and then the pod"
		}},
	{Name: "sealed-fresh-stored", State: KeysStored, Step: Settle, Pace: Now, When: func(f Facts) bool { return f.Sealed && f.Fresh == storage.Init && f.ClaimDone },
		Trouble: marking, Why: with("all keys are in the key store; removing the never-unsealed marker from the storage before submitting the first unseal key", marking)},
	{Name: "sealed-fresh-uninspected", State: Initialised, Step: Inspect, Pace: Now, When: func(f Facts) bool { return f.Sealed && f.Fresh != "" && !f.Inspected },
		Trouble: custody, Why: withCustody("Vault is initialized but was never unsealed; checking whether its keys reached the key store")},
	{Name: "sealed-fresh-peer-has-data", State: Blocked, Step: Inspect, Pace: Slow, When: func(f Facts) bool { return f.Sealed && f.Fresh != "" && f.PeerData != "" },
		Trouble: custody, Why: func(f Facts) string {
			return fmt.Sprintf("this storage is marked as never unsealed, but %s has data. Because of this conflict, the sidecar neither unseals nor wipes it. If %s is the Vault to keep, delete the PVC of %s and then the pod so that it rejoins the cluster",
				f.PeerData, f.PeerData, f.Pod)
		}},
	{Name: "sealed-rebuild", State: Rebuilding, Step: Rebuild, Pace: Slow, When: func(f Facts) bool { return f.Sealed && (f.begun() || f.Fresh == storage.Restore) },
		Trouble: rebuildProblem, Why: rebuilding},
	{Name: "sealed-fresh-foreign", State: Blocked, Step: Inspect, Pace: Slow, When: func(f Facts) bool { return f.Sealed && f.Fresh != "" },
		Trouble: custody, Why: func(f Facts) string {
			return fmt.Sprintf("this storage was marked as never unsealed under initialization claim %q, but the claim in secret %s-init-claim is now %q, so the sidecar neither unseals nor wipes it. If this Vault never held data, delete the PVC of %s and then the pod",
				f.FreshClaim, f.Prefix, claimText(f), f.Pod)
		}},

	{Name: "sealed-joining", State: KeysStored, Pace: Fast, When: func(f Facts) bool { return f.Sealed && f.Joining },
		Why: fixedText("Vault accepted the unseal keys and is replicating data from the active pod")},
	{Name: "sealed-too-few-shares", State: Blocked, Step: Unseal, Pace: Slow, When: func(f Facts) bool { return f.Sealed && f.TooFew },
		Trouble: func(f Facts) Trouble { return Trouble{Kind: strings.Join(f.Missing, ","), Text: f.Custody.Text} }, Why: tooFew},
	{Name: "sealed-bad-shares", State: Blocked, Step: Unseal, Pace: Slow, When: func(f Facts) bool { return f.Sealed && f.BadShares.Is() },
		Trouble: func(f Facts) Trouble { return f.BadShares }, Why: func(f Facts) string {
			return "Vault is sealed and cannot be unsealed: " + f.BadShares.Text + ". Enable the versions of secrets " + f.Prefix +
				"-unseal-share-* that belong to this pod's data. Keep newer versions enabled: the sidecar also tries older ones"
		}},
	{Name: "sealed", State: KeysStored, Step: Unseal, Pace: Now, When: func(f Facts) bool { return f.Sealed },
		Trouble: sealed, Why: with("Vault is sealed; fetching the unseal keys and unsealing it", sealed)},
}

func hold(f Facts) Trouble { return Trouble{Kind: "held: " + f.Hold} }

func held(f Facts) string {
	return fmt.Sprintf("Vault remains sealed because pod %s has the annotation %s=%q; to release the hold, run: %s %s-",
		f.Pod, HoldAnnotation, f.Hold, kubectl("annotate", f), HoldAnnotation)
}

// kubectl returns the kubectl command that applies verb to this pod.
func kubectl(verb string, f Facts) string {
	return kubectlInNamespace(f) + " " + verb + " pod " + f.Pod
}

// kubectlInNamespace has a placeholder for the context, which a pod cannot know.
func kubectlInNamespace(f Facts) string {
	if f.Namespace == "" {
		return "kubectl --context CONTEXT"
	}
	return "kubectl --context CONTEXT -n " + f.Namespace
}

func claimText(f Facts) string {
	if f.Claimant == "" {
		return "none"
	}
	return f.claimID()
}

// rebuilding explains the only case in which an initialized Vault is discarded.
func rebuilding(f Facts) string {
	why := fmt.Sprintf("Vault is initialized, but the only copy of its keys was lost before all of them reached the key store (%d of %d unseal keys stored, initialization claim incomplete since %s)", f.KeyShares, f.Shares, stamp(f.ClaimAt))
	if f.Fresh == storage.Restore {
		why = "a snapshot restore was interrupted, and its temporary keys no longer exist"
	}
	why += ". The storage still has the marker that is written before sys/init and removed before the first unseal key is submitted, so it was never unsealed and holds no data. It will be wiped the next time Vault starts"
	return emptied(why, f)
}

// emptied appends the status of the required restart to the reason for a wipe.
func emptied(why string, f Facts) string {
	again := "; to restart Vault, run: " + kubectl("delete", f)
	switch {
	case f.Marking.Is():
		return why + ". Cannot request the wipe; retrying: " + f.Marking.Text
	case !f.CanRestart:
		return why + again
	case f.Restart.Is():
		return why + ". Cannot delete this pod to restart Vault; retrying (" + f.Restart.Text + ")" + again
	}
	return why + "; deleting this pod to restart Vault"
}

func rebuildProblem(f Facts) Trouble {
	if f.Marking.Is() {
		return f.Marking
	}
	return f.Restart
}

// tooFew distinguishes keys lost from the key store from a crash before they were stored. The remedies are opposite.
func tooFew(f Facts) string {
	what := fmt.Sprintf("Vault has data and is sealed, but the key store returned fewer than %d unseal keys: no readable version of %s", f.Threshold, strings.Join(f.Missing, ", "))
	if f.Custody.Is() {
		what += " (" + f.Custody.Text + ")"
	}
	if f.Claimant != "" && !f.ClaimDone && f.KeyShares < f.Threshold {
		return what + fmt.Sprintf(". The initialization claim of %s (%s) is incomplete, so the keys were lost after sys/init and before they reached the key store, and this Vault was never unsealed: to initialize it again, delete the PVC of that pod and then the pod",
			f.Claimant, stamp(f.ClaimAt))
	}
	return what + ". Vault will not be initialized again: restore or enable those secret versions, and the sidecar unseals it automatically"
}
