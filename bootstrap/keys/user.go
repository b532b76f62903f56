package keys

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// User is a deployment's access to the keys.
type User struct {
	Ring   *Ring
	Holder string // see FirstHolder; empty without Kubernetes
	// Copy means that the deployment holds a copy of the data of a Vault that may be running.
	Copy bool
	// Served is the deployment under whose name the data last served, if that is known. The data stays superseded with
	// it, also after a change of the cluster's CA.
	Served string
}

// ErrReadOnly means that a Vault must not change the key store or the snapshots.
var ErrReadOnly = errors.New("this Vault writes no keys, tokens or snapshots")

// Standing is what the claim allows a deployment to do. The zero value allows everything.
type Standing struct {
	// SupersededBy is the deployment that serves instead of this one.
	SupersededBy string `json:"supersededBy,omitempty"`
	// ReadOnly is the reason for ErrReadOnly.
	ReadOnly string `json:"readOnly,omitempty"`
}

// MayWrite reports whether the Vault may change the key store and the snapshots.
func (s Standing) MayWrite() bool { return s.ReadOnly == "" }

// Err returns ErrReadOnly with its reason, or nil.
func (s Standing) Err() error {
	if s.MayWrite() {
		return nil
	}
	return fmt.Errorf("%w, because %s", ErrReadOnly, s.ReadOnly)
}

// Superseded returns the standing of a Vault that a deployment has superseded.
func Superseded(by string) Standing {
	return Standing{SupersededBy: by, ReadOnly: by + " has superseded it"}
}

// Read returns known with the later versions of the claim. It reads nothing if the deployment has no identity.
func (u User) Read(ctx context.Context, known History) (History, error) {
	if u.deployment() == "" {
		return nil, nil
	}
	return u.Ring.extend(ctx, known, false)
}

func (u User) deployment() string { return DeploymentOf(u.Holder) }

// governs reports whether a claim applies to the user. Without a claim, the keys are not vaultproof's, and the oldest
// claims do not show which deployment initialized Vault.
func (u User) governs(h History) bool { return u.deployment() != "" && h.Initial().Deployment() != "" }

// Standing evaluates a history, which is empty if the claim is unreadable.
func (u User) Standing(h History) Standing {
	own, _ := h.members(u.deployment())
	served, _ := h.members(u.Served)
	switch {
	case u.Copy && !h.Initialized(u.deployment()):
		return Standing{ReadOnly: "it is a copy"}
	case !u.governs(h):
		return Standing{}
	case own.supersededBy != "" && !own.removed:
		return Superseded(own.supersededBy)
	case !own.mayServe() && served.supersededBy != "":
		return Superseded(served.supersededBy)
	case own.retired:
		return Standing{ReadOnly: "secret " + u.Ring.ClaimID() + " lists it as retired (`bootstrap take-over` reverses that)"}
	}
	return Standing{}
}

// Listed reports whether the claim lists the user. It does not after a change of the cluster's CA.
func (u User) Listed(h History) bool {
	own, _ := h.Users(u.deployment())
	return own.Found()
}

// HasRival reports whether both the user and another deployment may serve.
func (u User) HasRival(h History) bool {
	own, others := h.members(u.deployment())
	return own.mayServe() && slices.ContainsFunc(others, member.mayServe)
}

// MayWrite returns nil if the Vault may change the key store and the snapshots now. An unreadable claim is an error.
func (u User) MayWrite(ctx context.Context) error {
	history, err := u.Read(ctx, nil)
	if err != nil {
		return err
	}
	return u.Standing(history).Err()
}

// Announce signs as Serving for a Vault with data, unless it has signed since another deployment last asked. That also
// lists a Vault whose cluster has a new CA, so that the removal of another deployment keeps the keys.
func (u User) Announce(ctx context.Context, h History) error {
	due := u.governs(h) && u.Standing(h).MayWrite()
	if !due || h.Initial().Phase != Stored && h.Initialized(u.deployment()) {
		return nil
	}
	for _, s := range h {
		if s.Deployment() != u.deployment() {
			due = due || s.Event == Asking
		} else if s.Event == Serving || s.Event == Superseding {
			due = false
		}
	}
	if !due {
		return nil
	}
	return u.sign(ctx, Claim{Event: Serving, Restored: true})
}

func (u User) sign(ctx context.Context, c Claim) error {
	c.Holder, c.Phase, c.At = u.Holder, Stored, cmp.Or(c.At, time.Now())
	_, err := u.Ring.Sign(ctx, c)
	return err
}
