// Package sidecar performs the state machine's steps against Vault and the key store.
package sidecar

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/machine"
	"github.com/vaultproof/vaultproof/bootstrap/internal/provision"
	"github.com/vaultproof/vaultproof/bootstrap/internal/rotate"
	"github.com/vaultproof/vaultproof/bootstrap/internal/seal"
	"github.com/vaultproof/vaultproof/bootstrap/internal/storage"
	"github.com/vaultproof/vaultproof/bootstrap/internal/takeover"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
)

const (
	// roleEvery is how often an active Vault's role is polled. A standby is polled on every turn, because its labels
	// must follow an election quickly.
	roleEvery = 500 * time.Millisecond
	// joinFor is how long a Vault may replicate from the active pod before the keys are submitted again. Vault
	// keeps them, and unseals itself once it has the data. A second set fails, or makes it unseal twice.
	joinFor = time.Hour
	// silentAfter is the number of consecutive failed requests after which Vault counts as unresponsive. A single
	// failure may be a closed idle connection.
	silentAfter = 2
)

// NotListening is the kind of Facts.Silence if Vault refuses connections.
const NotListening = "down"

// Options of a sidecar.
type Options struct {
	Pod               string
	Namespace         string // of the pod, for messages; empty if it is not known
	Holder            string // the pod's identity in claims; Pod if empty
	Ordinal           int
	Shares, Threshold int
	Vault             *vault.Client
	Peers             map[string]*vault.Client // by pod name, without this one
	Ring              *keys.Ring
	Provisioner       *provision.Provisioner
	Markers           *storage.Dir // nil disables rebuilding
	Self              Self         // nil disables holds and deleting this pod
	HoldFile          string       // persists a hold across container restarts within the pod; optional
	Teardown          *Teardown    // if nil, a Vault that hangs while sealing is left to its liveness probe
	AutoUnseal        *AutoUnseal  // nil for a Shamir seal; requires Markers
	// Claim, if set, keeps a superseded Vault sealed. Stop then restarts one that is running.
	Claim    *takeover.Watcher
	Stop     func() error
	Rotation rotate.Lock // optional
	// Reload, if set, makes Vault reload its configuration.
	Reload func() error
	// LostPeers, if set, returns the other pods if their volumes are gone. It must not block.
	LostPeers func() string
	// CustodyFailed, if set, is called with the kind of failure (see keys.Kind) after each step
	// that failed because of the key store.
	CustodyFailed func(kind string)
	// TokensLast, if set, is called with the expiry of each valid token after every token check, and with nil once
	// Vault is no longer active.
	TokensLast func(until map[string]time.Time)
	Log        *slog.Logger
	// Resume is the state of the previous process, if any.
	Resume Resume
}

// Resume is the state that lets the next process continue without rereading secrets. It contains no secrets.
type Resume struct {
	Provisioned bool                 `json:"provisioned"`
	RenewAt     time.Time            `json:"renewAt"`
	RenewIn     time.Duration        `json:"renewIn"`          // RenewAt as a duration, in case the clock changes
	Tokens      map[string]time.Time `json:"tokens,omitempty"` // expiry of each token
	Reservation string               `json:"reservation,omitempty"`
	LastUnseal  time.Duration        `json:"lastUnseal"`
	Held        bool                 `json:"held"` // a hold was on the pod
	Hold        string               `json:"hold,omitempty"`
	Answers     bool                 `json:"answers,omitempty"` // Vault was responding
	Claim       *takeover.State      `json:"claim,omitempty"`
}

// Sidecar is the machine's actor. It is not safe for concurrent use: the
// machine is its only caller.
type Sidecar struct {
	o          Options
	method     sealMethod
	unsealer   *seal.Opener
	holder     *holder // nil without Self
	facts      machine.Facts
	last       vault.Seal // the last seal status
	manualKeys *vault.Keys
	claimState takeover.State

	silences   int
	roleAt     time.Time
	wasActive  bool // at roleAt
	joinUntil  time.Time
	renewAt    time.Time
	prefetchAt time.Time // not before
	prefetched bool      // since Vault stopped responding; keys are prefetched only once per outage
	// prefetchPause is the last prefetch backoff in this outage.
	prefetchPause  time.Duration
	few            *seal.TooFewError // the last failed unseal for which the claim was read
	explained      bool              // reading that claim succeeded
	nextInspection time.Time         // next key store inspection for a waiting Vault
	quota          quotaPause
	created        bool      // every secret exists
	closedAt       time.Time // when it was first seen sealed or silent
	answeredAt     time.Time // when a sealed Vault first answered
	respondedAt    time.Time // when Vault's present process last answered
	blockedSince   time.Time // start of the current series of unexplained timeouts
	lastUnseal     time.Duration
	tokens         map[string]time.Time // the last value passed to TokensLast
	incomplete     bool                 // provisioning was found incomplete
	settled        bool                 // an unsealed Vault's storage has no markers
	markedAt       time.Time            // of the storage marker that was last read
	heldAt         time.Time            // when the hold was first checked after Vault sealed
	open           bool                 // Vault was unsealed at the last poll
	deleteAt       time.Time            // earliest time to delete this pod again
	now            func() time.Time
}

// New returns a Sidecar.
func New(o Options) *Sidecar {
	o.Holder = cmp.Or(o.Holder, o.Pod)
	usedOthers := func() {
		o.Log.Warn("Vault needs other unseal keys than the newest. This is expected after the restore of an earlier "+
			"snapshot, or after an interrupted rotation", "pod", o.Pod)
	}
	s := &Sidecar{
		o:        o,
		unsealer: &seal.Opener{Vault: o.Vault, Shares: o.Ring, N: o.Shares, UsedOthers: usedOthers},
		facts: machine.Facts{Pod: o.Pod, Holder: o.Holder, Namespace: o.Namespace, Ordinal: o.Ordinal, Shares: o.Shares,
			Threshold: o.Threshold, Prefix: o.Ring.Prefix, Markers: o.Markers != nil, CanRestart: o.Self != nil},
		silences: silentAfter, // until the first answer
		now:      time.Now,
	}
	s.method, s.unsealer.Challenge = shamir{s}, shamir{s}.challenge
	if o.AutoUnseal != nil {
		s.method, s.facts.AutoUnseal = &autoUnseal{Sidecar: s, AutoUnseal: *o.AutoUnseal}, true
	}
	if o.Self != nil {
		s.holder = &holder{self: o.Self, file: o.HoldFile}
		s.holder.loadPersisted()
	}
	if o.Claim != nil {
		o.Claim.Start(o.Resume.Claim)
		s.facts.Copy, s.unsealer.Allow = o.Claim.User().Copy, s.mayUnseal
	}
	s.resume(o.Resume)
	return s
}

func (s *Sidecar) resume(r Resume) {
	s.facts.Provisioned, s.lastUnseal = r.Provisioned, r.LastUnseal
	// Use the earlier deadline, because tokens expire by Vault's clock. Adding to now keeps the monotonic reading.
	now := s.now()
	s.renewAt = now.Add(min(r.RenewIn, r.RenewAt.Sub(now)))
	s.facts.Provision = reservation(r.Reservation)
	if r.Answers {
		s.respondedAt = now
	}
	if s.holder != nil && r.Held {
		s.holder.held, s.holder.reason = r.Held, r.Hold
	}
	if r.Tokens != nil {
		s.tokensLast(r.Tokens)
	}
}

// Resume returns the state for the next process.
func (s *Sidecar) Resume() Resume {
	return Resume{Provisioned: s.facts.Provisioned, RenewAt: s.renewAt, RenewIn: s.renewAt.Sub(s.now()), Tokens: s.tokens,
		Reservation: s.facts.Provision.Text, LastUnseal: s.lastUnseal, Held: s.facts.Held, Hold: s.facts.Hold, Answers: s.facts.Answers,
		Claim: new(s.claimState)}
}

// Holding implements machine.Actor.
func (s *Sidecar) Holding() bool { return s.manualKeys != nil && !s.facts.KeysSaved }

// Close overwrites what is left in memory.
func (s *Sidecar) Close() {
	s.unsealer.Wipe()
	if s.manualKeys != nil {
		s.manualKeys.Wipe()
	}
}

// Ready reports whether the pod can receive traffic. An active Vault with incomplete provisioning is not ready. One
// whose provisioning is not checked yet is, because after a failover it must serve even if the key store is down. A
// Vault that is unsealed during a restore is not ready, because it lacks its data.
func (s *Sidecar) Ready() bool {
	f := s.facts
	return f.Answers && f.Initialised && !f.Sealed && !(s.incomplete && f.Role == machine.Active) && f.Fresh != storage.Restore &&
		!s.Initializing()
}

// Initializing reports whether a Vault with auto-unseal has a storage marker. Clients and peers must not reach it, even
// though it is unsealed.
func (s *Sidecar) Initializing() bool {
	return s.facts.AutoUnseal && (s.facts.Fresh != "" || s.facts.Loaded)
}

// LastUnseal is how long the last unseal took from Vault's first sealed answer.
func (s *Sidecar) LastUnseal() time.Duration { return s.lastUnseal }

// Observe implements machine.Actor.
func (s *Sidecar) Observe(ctx context.Context) machine.Facts {
	now := s.now()
	s.method.observe()
	st, err := s.poll(ctx)
	if err != nil {
		s.silent(err, now)
	} else {
		s.onResponse(ctx, st, now)
	}
	s.markers()
	s.hold(ctx, now)
	s.observeClaim()
	if s.tokens != nil && s.facts.Role != machine.Active {
		s.tokensLast(nil)
	}
	if s.o.LostPeers != nil {
		s.facts.LostPeers = s.o.LostPeers()
	}
	s.facts.KeysInHand = s.manualKeys != nil
	s.facts.Warm = s.facts.AutoUnseal || s.unsealer.Warm(now) || s.prefetched || now.Before(s.prefetchAt)
	s.facts.Joining = now.Before(s.joinUntil)
	s.facts.Rotating = s.facts.Role == machine.Active && s.o.Rotation.Running()
	if s.facts.Rotating {
		s.renewAt = now // an interrupted rotation leaves a root token, and may have revoked the other tokens
	}
	s.facts.RenewDue = s.facts.Provisioned && !now.Before(s.renewAt)
	return s.facts
}

// sealStatus retries once after a failure other than a timeout, because Vault may have closed an idle connection.
func (s *Sidecar) sealStatus(ctx context.Context) (vault.Seal, error) {
	st, err := s.o.Vault.SealStatus(ctx)
	if err == nil || s.silences > 0 || errors.Is(err, context.DeadlineExceeded) {
		return st, err
	}
	s.silences++
	return s.o.Vault.SealStatus(ctx)
}

func (s *Sidecar) silent(err error, now time.Time) {
	s.silences++
	if s.silences < silentAfter {
		return
	}
	if s.facts.Answers || s.closedAt.IsZero() {
		s.closedAt = now
	}
	f := &s.facts
	f.Answers, f.Role, f.Provisioned, f.Inspected = false, machine.Unknown, false, false
	s.answeredAt = time.Time{}
	if !f.AwaitsStart {
		s.heldAt = time.Time{}
	}
	if !errors.Is(err, context.DeadlineExceeded) {
		s.joinUntil = time.Time{} // the process that had the keys is gone
	}
	if s.manualKeys == nil {
		f.Custody = machine.Trouble{}
	}
	var op *net.OpError
	kind := "failing"
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		kind, err = "slow", fmt.Errorf("%w (Vault delays its responses while it joins the Raft cluster)", err)
	case errors.As(err, &op) && op.Op == "dial":
		kind = NotListening
	}
	f.Silence = machine.Trouble{Kind: kind, Text: err.Error()}
}

func (s *Sidecar) onResponse(ctx context.Context, st vault.Seal, now time.Time) {
	s.silences, s.last, s.prefetched, s.prefetchPause = 0, st, false, 0
	f := &s.facts
	f.Answers, f.Silence = true, machine.Trouble{}
	if st.Initialised != f.Initialised {
		f.Inspected, f.PeerData, f.InitFailed = false, "", machine.Trouble{}
	}
	f.Initialised, f.Sealed, f.Removed, f.Migrating = st.Initialised, st.Sealed, st.Removed, st.Migrating
	if st.Threshold > 0 {
		f.Threshold = st.Threshold
	}
	if st.Sealed || !st.Initialised {
		f.Role, f.Provisioned = machine.Unknown, false
		if s.answeredAt.IsZero() && st.Initialised {
			s.answeredAt = now
		}
		return
	}
	s.method.unsealed()
	s.opened(now)
	if now.Sub(s.roleAt) >= roleEvery || f.Role != machine.Active {
		s.role(ctx, now)
	}
}

// opened resets the state that applies only while Vault is sealed.
func (s *Sidecar) opened(now time.Time) {
	if !s.answeredAt.IsZero() {
		s.lastUnseal = now.Sub(s.answeredAt)
		s.o.Log.Info("vault unsealed", "pod", s.o.Pod, "sinceAnswerMs", s.lastUnseal.Milliseconds(),
			"sinceClosedMs", now.Sub(cmp.Or(s.closedAt, s.answeredAt)).Milliseconds())
	}
	s.answeredAt, s.joinUntil, s.closedAt = time.Time{}, time.Time{}, time.Time{}
	s.unsealer.Wipe()
	f := &s.facts
	f.Missing, f.TooFew, f.BadShares, f.Unsealing = nil, false, machine.Trouble{}, machine.Trouble{}
	if !s.Initializing() {
		f.Custody = machine.Trouble{}
	}
}

// role queries Vault's role. A failure leaves the role unchanged, because the seal status determines availability.
func (s *Sidecar) role(ctx context.Context, now time.Time) {
	active, err := s.o.Vault.Active(ctx)
	if err != nil {
		return
	}
	s.roleAt, s.wasActive = now, active
	if active {
		s.facts.Role = machine.Active
		return
	}
	s.facts.Role, s.facts.Provisioned, s.facts.Provision = machine.Standby, false, machine.Trouble{}
}
