package machine

import (
	"slices"
	"time"
)

// Row is one rule of the table: if When matches, the pod is in State and Step runs at Pace.
type Row struct {
	Name  string // unique; a change of it is a transition
	State State
	Step  Step
	Pace  Pace
	When  func(Facts) bool
	// Why explains the state to an administrator, including any remedy.
	Why func(Facts) string
	// Trouble returns the row's current failure. A change of its kind is reported like a transition.
	Trouble func(Facts) Trouble
}

// Table holds the rows in order of precedence: the first that fits decides.
var Table = slices.Concat(firstRows, supersededRows, startRows, responseRows, holdRows, emptyRows, initializingRows,
	autoUnsealRows, sealedRows, openRows)

var firstRows = []Row{
	// Keys that exist only in memory take precedence over everything, even an unresponsive Vault.
	{Name: "keys-in-hand", State: Initialised, Step: Keep, Pace: Now, When: func(f Facts) bool { return f.KeysInHand },
		Trouble: custody, Why: func(f Facts) string {
			if f.Custody.Is() && f.KeysSaved {
				return "Vault is initialized, but is not ready until its recovery keys are in the key store; retrying: " +
					f.Custody.Text
			}
			if f.Custody.Is() {
				return "Vault is initialized, but its keys cannot be saved and exist only in this process's memory, so do not restart this pod. Fix this error: " + f.Custody.Text
			}
			return "Vault is initialized; saving its keys in the key store and reading each one back"
		}},
}

// responseRows apply to a Vault that does not respond, or that the sidecar must leave alone.
var responseRows = []Row{
	{Name: "seal-hangs", State: Connecting, Step: EndVault, Pace: Fast, When: func(f Facts) bool { return !f.Answers && f.SealHangs },
		Trouble: ending, Why: with("Vault is hung while sealing (hashicorp/raft#612) and still has its keys in memory; asking its container to terminate the process", ending)},
	{Name: "deadlocked", State: Connecting, Step: EndVault, Pace: Fast, When: func(f Facts) bool { return !f.Answers && f.Deadlocked },
		Trouble: ending, Why: with("Vault has not responded for three minutes and is not loading; restarting it", ending)},
	{Name: "silent-starting", State: Connecting, Step: Unseal, Pace: Fast,
		When:    func(f Facts) bool { return !f.Answers && f.AutoUnseal && !f.WasUnsealed },
		Trouble: keyService, Why: func(f Facts) string {
			if f.KeyService.Is() {
				return keyProblem("Vault is not responding")(f)
			}
			return silent(f)
		}},
	{Name: "silent-cold", State: Connecting, Step: Prefetch, Pace: Fast, When: func(f Facts) bool { return !f.Answers && !f.Warm },
		Trouble: silence, Why: silent},
	{Name: "silent", State: Connecting, Pace: Fast, When: func(f Facts) bool { return !f.Answers }, Trouble: silence, Why: silent},

	{Name: "removed", State: Blocked, Pace: Slow, When: func(f Facts) bool { return f.Removed },
		Why: func(f Facts) string {
			return "this node was removed from the Raft cluster and cannot be unsealed: delete its PVC and then pod " + f.Pod + " so that it rejoins the cluster"
		}},
	{Name: "restoring", State: Waiting, Pace: Fast, When: func(f Facts) bool { return f.Restoring },
		Why: fixedText("a snapshot is being restored into this Vault; waiting for the restore to finish")},
}

func custody(f Facts) Trouble { return f.Custody }
func sealed(f Facts) Trouble {
	if f.Custody.Is() {
		return f.Custody
	}
	return f.Unsealing
}
func marking(f Facts) Trouble      { return f.Marking }
func ending(f Facts) Trouble       { return f.Ending }
func silence(f Facts) Trouble      { return f.Silence }
func initFailed(f Facts) Trouble   { return f.InitFailed }
func provisioning(f Facts) Trouble { return f.Provision }

var silent = either("waiting for Vault's first response",
	"Vault is not responding on this pod's loopback address: ", silence)

func fixedText(s string) func(Facts) string { return func(Facts) string { return s } }

func withCustody(doing string) func(Facts) string { return with(doing, custody) }

// with returns a Why function that appends the last failure to the description.
func with(doing string, problem func(Facts) Trouble) func(Facts) string {
	return either(doing, doing+" (the last attempt failed; retrying): ", problem)
}

// either returns a Why function that returns normal or, after a failure, failing followed by that failure.
func either(normal, failing string, problem func(Facts) Trouble) func(Facts) string {
	return func(f Facts) string {
		if t := problem(f); t.Is() {
			return failing + t.Text
		}
		return normal
	}
}

func stamp(t time.Time) string { return t.UTC().Format(time.RFC3339) }
