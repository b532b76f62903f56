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
	// Renamed means that this pod has run under the name Served, so that it is no clone.
	Renamed bool
	// Noted is the supersession that this data last read. It holds even if the claim has lost it.
	Noted Supersession
	// Pending is a request that names the Vaults that this one replaces, and that the claim does not show yet.
	Pending *Request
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
	r := h.roster()
	switch by := u.Supersession(h).By; {
	case u.Copy && !h.Initialized(u.deployment()):
		return Standing{ReadOnly: "it is a copy"}
	case by != "":
		return Superseded(by)
	case u.governs(h) && r.get(u.deployment()).retired && !u.returned(r):
		return Standing{ReadOnly: "secret " + u.Ring.ClaimID() + " lists it as retired (`bootstrap take-over` reverses that)"}
	}
	return Standing{}
}

// Supersession returns the signature because of which the user's data must not serve, if any.
func (u User) Supersession(h History) Supersession {
	r := h.roster()
	own, served := r.get(u.deployment()), r.get(u.Served)
	switch {
	case u.TakingOver(h):
		return Supersession{}
	case !u.governs(h), u.returned(r):
	case own.stopped.By != "" && !own.removed:
		return own.stopped
	case !own.mayServe() && served.stopped.By != "":
		return served.stopped
	}
	if max(own.since, served.since) >= u.Noted.Version {
		return Supersession{}
	}
	return u.Noted
}

// returned reports whether the data may serve under its last name, and its present one is free. That is an earlier
// name after the reversal of a change of the cluster's CA, or a retired one, as in a recurring test of a recovery.
func (u User) returned(r roster) bool {
	own, served := r.get(u.deployment()), r.get(u.Served)
	return served.mayServe() && (u.Renamed || own.retired || served.descendsFrom(own))
}

// Listed reports whether the claim lists the user. It does not after a change of the cluster's CA.
func (u User) Listed(h History) bool {
	own, _ := h.Users(u.deployment())
	return own.Found()
}

// Rivals returns the other deployments that may serve.
func (u User) Rivals(h History) []string {
	if !u.governs(h) {
		return nil
	}
	rivals := h.roster().rivals(u.deployment())
	return slices.DeleteFunc(rivals, func(m member) bool { return u.Renamed && m.is(u.Served) }).names()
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
// lists a Vault with a new name, so that the removal of another deployment keeps the keys.
func (u User) Announce(ctx context.Context, h History) error {
	if !u.governs(h) || !u.Standing(h).MayWrite() || h.Initial().Phase != Stored && h.Initialized(u.deployment()) {
		return nil
	}
	claim, own := Claim{Event: Serving, Restored: true}, h.roster().get(u.deployment())
	if u.Unrecorded(h) {
		claim.Formerly, claim.Renamed = u.Served, u.Renamed
	}
	asked := slices.ContainsFunc(h, func(s Signature) bool {
		return s.Event == Asking && s.number() > own.heard && !own.is(s.Deployment())
	})
	if own.watches && !asked && claim.Formerly == "" {
		return nil
	}
	return u.sign(ctx, claim)
}

// sign always adds a version, because a repeated question or answer is a new one.
func (u User) sign(ctx context.Context, c Claim) error {
	c.Holder, c.Phase, c.At = u.Holder, Stored, cmp.Or(c.At, time.Now())
	_, err := u.Ring.signWith(ctx, c, u.Ring.write)
	return err
}
