package machine

import (
	"fmt"

	"github.com/vaultproof/vaultproof/bootstrap/internal/storage"
)

// The kinds of Facts.KeyService.
const (
	KeyUnreachable = "unavailable"
	KeyDenied      = "denied"
	KeyDisabled    = "disabled"
	KeyUnusable    = "unusable"
)

// startRows apply while the container of a Vault with auto-unseal waits for the sidecar. A running Vault would ignore a
// hold, and one that cannot read its key exits, after which the kubelet delays it for up to five minutes.
var startRows = []Row{
	{Name: "start-held", State: Held, Pace: Watch, When: func(f Facts) bool { return f.AwaitsStart && f.Held },
		Trouble: hold, Why: held},
	{Name: "start-key-unreachable", State: Waiting, Step: Start, Pace: Slow,
		When:    func(f Facts) bool { return f.AwaitsStart && f.KeyService.Kind == KeyUnreachable },
		Trouble: keyService, Why: keyProblem("Vault cannot start")},
	{Name: "start-key-refused", State: Blocked, Step: Start, Pace: Slow,
		When:    func(f Facts) bool { return f.AwaitsStart && f.KeyService.Is() },
		Trouble: keyService, Why: keyProblem("Vault cannot start")},
	{Name: "start", State: Connecting, Step: Start, Pace: Now, When: func(f Facts) bool { return f.AwaitsStart },
		Trouble: ending, Why: with("checking the Cloud KMS key before Vault starts", ending)},
}

// holdRows enforce a hold on a running Vault that has not unsealed itself yet, and keeps trying to.
var holdRows = []Row{
	{Name: "held-before-unseal", State: Held, Step: Stop, Pace: Fast,
		When:    func(f Facts) bool { return f.AutoUnseal && f.Held && f.Sealed && !f.WasUnsealed },
		Trouble: ending, Why: with("this pod has a hold, but Vault would unseal itself; stopping it", ending)},
}

// initializing reports whether the keys of an initialized Vault with auto-unseal may be missing from the key store.
func (f Facts) initializing() bool { return f.AutoUnseal && f.Fresh == storage.Init }

// initializingRows complete or undo such an initialization, whether or not Vault has unsealed itself.
var initializingRows = []Row{
	{Name: "initializing-stored", State: KeysStored, Step: Settle, Pace: Now,
		When:    func(f Facts) bool { return f.initializing() && f.ours() && f.ClaimDone },
		Trouble: marking, Why: with("all keys are in the key store; removing the marker from the storage", marking)},
	{Name: "initializing-uninspected", State: Initialised, Step: Inspect, Pace: Now,
		When:    func(f Facts) bool { return f.initializing() && !f.Inspected },
		Trouble: custody, Why: withCustody("Vault is initialized; checking whether its keys reached the key store")},
	{Name: "initializing-saved", State: Initialised, Step: LoadKeys, Pace: Now,
		When:    func(f Facts) bool { return f.initializing() && f.begun() && f.KeysSaved },
		Trouble: custody, Why: withCustody("the initialization was interrupted; decrypting the keys that it saved")},
	{Name: "initializing-rebuild", State: Rebuilding, Step: Rebuild, Pace: Slow,
		When:    func(f Facts) bool { return f.initializing() && f.begun() && f.PeerData == "" && !f.Held },
		Trouble: rebuildProblem, Why: func(f Facts) string {
			return emptied("Vault is initialized, but its root token and recovery keys were lost before they left the "+
				"sidecar's memory, so no client can have logged in. Its storage is replaced the next time Vault starts", f)
		}},
	{Name: "initializing-conflict", State: Blocked, Step: Inspect, Pace: Slow, When: Facts.initializing,
		Trouble: custody, Why: func(f Facts) string {
			conflict := fmt.Sprintf("it began under claim %q, and the claim in secret %s-init-claim is now %q",
				f.FreshClaim, f.Prefix, claimText(f))
			switch {
			case f.begun() && f.PeerData != "":
				conflict = f.PeerData + " has data"
			case f.begun():
				conflict = "this pod has the annotation " + HoldAnnotation
			}
			return fmt.Sprintf("the initialization of this Vault was interrupted, but %s, so the sidecar neither "+
				"completes it nor wipes the storage. If this Vault never held data, delete the PVC of %s and then the pod",
				conflict, f.Pod)
		}},
}

// awaitsKey reports whether a sealed Vault needs only its key.
func (f Facts) awaitsKey() bool {
	return f.AutoUnseal && f.Sealed && !f.Held && f.Fresh == "" && !f.Storage.Is()
}

// autoUnsealRows apply to a Vault with auto-unseal that is sealed, or was just restored.
var autoUnsealRows = []Row{
	// Until it restarts, Vault keeps the temporary cluster's Raft certificate, which peers reject (hashicorp/vault#31742).
	{Name: "auto-restored", State: Unsealed, Step: Stop, Pace: Fast,
		When:    func(f Facts) bool { return f.AutoUnseal && f.Loaded && !f.Sealed && !f.StartedLoaded },
		Trouble: ending, Why: with("a snapshot was restored; restarting Vault so that the other pods can join it", ending)},
	{Name: "auto-other-seal", State: Blocked, Pace: Slow, When: func(f Facts) bool { return f.awaitsKey() && f.Migrating },
		Why: fixedText("Vault is configured for Cloud KMS, but its data has another seal. The sidecar does not " +
			"migrate seals: deploy the stack with its previous seal")},
	{Name: "auto-key-unreachable", State: Waiting, Step: Unseal, Pace: Slow,
		When:    func(f Facts) bool { return f.awaitsKey() && f.KeyService.Kind == KeyUnreachable },
		Trouble: keyService, Why: keyProblem("Vault is sealed")},
	{Name: "auto-key-refused", State: Blocked, Step: Unseal, Pace: Slow,
		When:    func(f Facts) bool { return f.awaitsKey() && f.KeyService.Is() },
		Trouble: keyService, Why: keyProblem("Vault is sealed")},
	{Name: "auto-restart", State: KeysStored, Step: Unseal, Pace: Fast,
		When:    func(f Facts) bool { return f.awaitsKey() && f.WasUnsealed },
		Trouble: ending, Why: with("Vault was sealed, and unseals itself only when it starts; restarting it", ending)},
	{Name: "auto-sealed", State: KeysStored, Step: Unseal, Pace: Fast, When: Facts.awaitsKey,
		Why: fixedText("waiting for Vault to unseal itself with Cloud KMS; if this lasts, see Vault's log")},
}

func keyService(f Facts) Trouble { return f.KeyService }

// keyProblem returns a Why function that names the cause of an effect.
func keyProblem(effect string) func(Facts) string {
	return func(f Facts) string {
		cause := "its Cloud KMS key cannot be used"
		switch f.KeyService.Kind {
		case KeyUnreachable:
			cause = "Cloud KMS is unreachable"
		case KeyDenied:
			cause = "this pod lacks a permission on the Cloud KMS key"
		case KeyDisabled:
			cause = "a version of the Cloud KMS key is disabled or scheduled for destruction"
		}
		return effect + ", and " + cause + ". Vault recovers by itself once that is fixed: " + f.KeyService.Text
	}
}
