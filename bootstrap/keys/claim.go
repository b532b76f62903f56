package keys

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/failpoint"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// Phase is the progress of a claim's holder.
type Phase string

// sys/init is called between the two phases. An initialized Vault whose claim is still Claimed lost its keys before
// they reached the key store.
const (
	Claimed Phase = "claimed" // holds the right to call sys/init
	Stored  Phase = "stored"  // initialized; every key was read back from the key store
)

// Claim is the initialization lock in the key store. It contains no secret.
type Claim struct {
	Holder string    `json:"holder"` // see Holder; older versions wrote only the pod name
	Phase  Phase     `json:"phase"`
	At     time.Time `json:"at"`
	// Restored and Retired mark later signatures, with which a deployment starts or stops using the keys. See History.
	Restored bool `json:"restored,omitempty"`
	Retired  bool `json:"retired,omitempty"`
	// Event is ignored by earlier releases, which see only the fields above.
	Event Event `json:"event,omitempty"`
	// FromSnapshot marks the Superseding of a restore, which replaced the holder's own data at the time At.
	FromSnapshot bool `json:"fromSnapshot,omitempty"`
	// Supersedes lists the deployments that a Superseding stops. Earlier releases omit it, and mean all others.
	Supersedes []string `json:"supersedes,omitzero"`
	// Gaps is the number of versions that the signer of a Superseding could not read.
	Gaps int `json:"gaps,omitempty"`
	// Formerly is the name under which the holder's data served before. Renamed means that a running pod saw its name
	// change, which proves that both names are one deployment. Otherwise, the holder may be a clone.
	Formerly string `json:"formerly,omitempty"`
	Renamed  bool   `json:"renamed,omitempty"`
}

// Event is the reason for a signature.
type Event string

// The events.
const (
	// Serving means that the holder's sidecars watch the claim, and that its Vault is running now.
	Serving Event = "serving"
	// Asking requires every other running Vault to sign as Serving. It changes nothing else.
	Asking Event = "asking"
	// Superseding stops other Vaults, so that the holder's is the only one that may serve.
	Superseding Event = "superseding"
	// Removed means that the holder's data is deleted, so that an empty Vault can start in its place.
	Removed Event = "removed"
)

// Holder returns a pod's identity as POD.NAMESPACE@CLUSTER. Every deployment has a vault-0, and two deployments may
// share a key store.
func Holder(pod, namespace, cluster string) string { return pod + "." + namespace + "@" + cluster }

// Found reports whether there is a claim at all.
func (c Claim) Found() bool { return c.Phase != "" }

// ID distinguishes this claim from one created after it was deleted. Signing the claim as Stored changes the ID.
func (c Claim) ID() string { return c.Holder + "@" + c.At.UTC().Format(time.RFC3339) }

// ClaimID names the secret that is the lock.
func (r *Ring) ClaimID() string { return r.Prefix + "-init-claim" }

// ProofID names the secret used to test the key store.
func (r *Ring) ProofID() string { return r.Prefix + "-custody-proof" }

// Prove verifies that the key store can write a value and read it back, before anything depends on that. If reading
// is denied, Prove writes nothing, so that retries do not accumulate versions.
func (r *Ring) Prove(ctx context.Context) error {
	denied, err := r.ensure(ctx, r.ProofID())
	if err != nil {
		return err
	}
	if _, err := r.Get(ctx, r.ProofID()); errors.Is(err, custody.ErrDenied) {
		return err
	}
	_, err = r.write(ctx, r.ProofID(), []byte(rand.Text()))
	if denied != nil && errors.Is(err, custody.ErrNotFound) {
		return denied
	}
	return err
}

// ReadClaim reads the claim. The zero Claim means that there is none, or that the claimant died after creating the
// secret but before signing it completely.
func (r *Ring) ReadClaim(ctx context.Context) (Claim, error) {
	history, err := r.ReadHistory(ctx)
	return history.Initial().Claim, err
}

// largestClaim is the maximum size of a claim in bytes. Its names take a few hundred at most.
const largestClaim = 4 << 10

// parseClaim reports whether the payload is a claim that this version understands.
func parseClaim(payload []byte) (c Claim, ok bool) {
	if len(payload) > largestClaim || json.Unmarshal(payload, &c) != nil {
		return Claim{}, false
	}
	return c, c.Holder != "" && (c.Phase == Claimed || c.Phase == Stored)
}

// follows reports whether c has the same holder as earlier, which an older version may have written.
func (c Claim) follows(earlier Claim) bool {
	return c.Holder == earlier.Holder || strings.HasPrefix(c.Holder, earlier.Holder+".")
}

// Take claims initialization for holder and returns the resulting claim, which may belong to another pod. The key
// store's atomic create decides. An unsigned claim is taken over: sys/init cannot have been called under it, because
// that requires reading the signature back. If creation is denied, an administrator may have created the secret, and
// the first signature decides.
func (r *Ring) Take(ctx context.Context, holder string, now time.Time) (Claim, error) {
	err := r.create(ctx, r.ClaimID())
	if err != nil && !errors.Is(err, custody.ErrExists) && !errors.Is(err, custody.ErrDenied) {
		return Claim{}, err
	}
	if err != nil {
		c, err := r.ReadClaim(ctx)
		if err != nil || c.Found() {
			return c, err
		}
	}
	if _, err := r.Sign(ctx, Claim{Holder: holder, Phase: Claimed, At: now}); err != nil {
		return Claim{}, err
	}
	return r.ReadClaim(ctx) // another pod may have signed first
}

// Sign writes the claim and reads it back.
func (r *Ring) Sign(ctx context.Context, c Claim) (Claim, error) {
	return r.signWith(ctx, c, r.PutVersion)
}

func (r *Ring) signWith(ctx context.Context, c Claim, put func(context.Context, string, []byte) (string, error)) (Claim, error) {
	c.At = c.At.UTC().Truncate(time.Second)
	raw, err := json.Marshal(c)
	if err != nil {
		return Claim{}, fmt.Errorf("encoding the initialization claim: %w", err)
	}
	failpoint.Hit("before-sign-" + string(c.Phase))
	_, err = put(ctx, r.ClaimID(), raw)
	if err != nil {
		return Claim{}, err
	}
	failpoint.Hit("after-sign-" + string(c.Phase))
	return c, nil
}
