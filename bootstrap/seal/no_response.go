package seal

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/bootstrap/vault"
	"github.com/vaultproof/vaultproof/pkg/ceremony"
)

// SilentError means that Vault did not respond to the last key of a set. A Vault that is joining a Raft cluster
// responds only once it has joined. With wrong keys it hangs, and no other set helps until it is restarted.
type SilentError struct {
	Verdict Verdict
	Foreign []string // secrets with inconsistent keys; set for Hangs
	Err     error    // the submission's error
}

// Verdict is the diagnosis of an unresponsive Vault, based on the keys in the key store.
type Verdict string

// The verdicts.
const (
	Slow   Verdict = "slow"   // an additional key confirms the submitted keys, which are submitted again
	Hangs  Verdict = "hangs"  // the submitted keys are inconsistent
	Unsure Verdict = "silent" // no additional key is available
)

// Error describes what Vault is waiting for.
func (e *SilentError) Error() string {
	const took = "Vault received all unseal keys but has not responded"
	switch e.Verdict {
	case Slow:
		return took + fmt.Sprintf(" (%v). An additional key confirms that the keys belong to one set, so Vault is slow to join its Raft cluster: it needs a reachable active pod. If it can reach one, all unseal keys in the key store belong to a different Vault", e.Err)
	case Hangs:
		return took + fmt.Sprintf(" (%v). Vault is hung on unseal keys that do not belong to the same set as the others in the key store (%s). The sidecar submits different keys after Vault is restarted, within three minutes. Restore the secret versions that belong to this Vault's data", e.Err, strings.Join(e.Foreign, ", "))
	}
	return took + fmt.Sprintf(" (%v). Without an additional unseal key from the key store, the sidecar cannot determine whether Vault is slow to join its Raft cluster or is hung on a wrong key. After Vault restarts, the sidecar submits different keys if there are any", e.Err)
}

// Unwrap returns the submission's error.
func (e *SilentError) Unwrap() error { return e.Err }

// unanswered reports whether the last key of a set reached Vault without producing a result for the set. That includes
// a killed Vault and an internal error.
func unanswered(ctx context.Context, err error) bool {
	var op *net.OpError
	reached := !errors.As(err, &op) || op.Op != "dial"
	return err != nil && ctx.Err() == nil && reached && !vault.Invalid(err)
}

// diagnose checks the submitted keys against the remaining ones, and chooses the set for the next attempt.
func (o *Opener) diagnose(ctx context.Context, t int, submission error) error {
	took := o.numbers()
	others := slices.DeleteFunc(upTo(o.N), func(i int) bool { return slices.Contains(took, i) })
	o.fetch(ctx, others, map[int]error{})
	e := &SilentError{Verdict: Unsure, Err: submission}
	right := agreeing(o.held, t)
	foreign := slices.DeleteFunc(o.numbers(), func(i int) bool { return slices.Contains(right, i) })
	switch {
	case right == nil:
		ceremony.NextSet(o.set, o.N)
	case slices.ContainsFunc(took, func(i int) bool { return slices.Contains(foreign, i) }):
		e.Verdict, o.set = Hangs, right[:t]
		for _, i := range foreign {
			e.Foreign = append(e.Foreign, o.Shares.Share(i))
		}
	case len(foreign) >= t: // the other keys may be the ones for this Vault
		ceremony.NextSet(o.set, o.N)
	default:
		e.Verdict = Slow
	}
	return e
}

// numbers returns the sorted indexes of the keys in memory.
func (o *Opener) numbers() (all []int) {
	for i := range o.N {
		if _, ok := o.held[i]; ok {
			all = append(all, i)
		}
	}
	return all
}
