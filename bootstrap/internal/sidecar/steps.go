package sidecar

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/failpoint"
	"github.com/vaultproof/vaultproof/bootstrap/internal/machine"
	"github.com/vaultproof/vaultproof/bootstrap/internal/provision"
	"github.com/vaultproof/vaultproof/bootstrap/internal/storage"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// Do implements machine.Actor.
func (s *Sidecar) Do(ctx context.Context, step machine.Step) error {
	failpoint.Hit("before-" + string(step))
	err := s.do(ctx, step)
	failpoint.Hit("after-" + string(step))
	return err
}

func (s *Sidecar) do(ctx context.Context, step machine.Step) error {
	if err := s.quotaSpent(step); err != nil {
		return err
	}
	err := s.try(ctx, step)
	if s.createAbsent(ctx, step, err) {
		err = s.try(ctx, step)
	}
	s.noteQuota(err)
	return err
}

func (s *Sidecar) try(ctx context.Context, step machine.Step) error {
	switch step {
	case machine.EndVault:
		return s.endVault()
	case machine.StopOld:
		return s.stopOld(ctx)
	case machine.Ask:
		return s.mayUnseal(ctx)
	case machine.Inspect:
		return s.custody(s.inspectIfStale(ctx))
	case machine.Prove:
		err := s.o.Ring.Prove(ctx)
		s.facts.Proven = err == nil
		return s.custody(err)
	case machine.Take:
		c, err := s.o.Ring.Take(ctx, s.o.Holder, s.now())
		if err == nil {
			s.claim(c)
		}
		return s.custody(err)
	case machine.Mark:
		return s.mark()
	case machine.Retire:
		return s.retire(ctx)
	case machine.Init:
		return s.init(ctx)
	case machine.Keep:
		return s.custody(s.keep(ctx))
	case machine.Rebuild:
		return s.rebuild(ctx)
	case machine.Settle:
		return s.marked(s.o.Markers.Settle())
	case machine.Unseal:
		return s.method.unseal(ctx)
	case machine.Provision, machine.Renew:
		release, ok := s.o.Rotation.Share()
		defer release()
		if !ok {
			return nil // a rotation has just begun
		}
		r, err := s.o.Provisioner.Ensure(ctx)
		if errors.Is(err, provision.ErrDead) {
			s.facts.Provisioned = false
		}
		return s.provisioned(r, err)
	}
	return s.method.do(ctx, step)
}

// trouble converts the result of a step to a fact, which is zero after a success.
func trouble(kind string, err error) machine.Trouble {
	if err == nil {
		return machine.Trouble{}
	}
	return machine.Trouble{Kind: kind, Text: err.Error()}
}

// custody records a step's key store failure in the facts.
func (s *Sidecar) custody(err error) error {
	s.facts.Custody = trouble(keys.Kind(err), err)
	if err != nil {
		s.count(err)
	}
	return err
}

// count reports a key store failure to CustodyFailed.
func (s *Sidecar) count(err error) {
	if s.o.CustodyFailed != nil {
		s.o.CustodyFailed(keys.Kind(err))
	}
}

func (s *Sidecar) claim(c keys.Claim) {
	s.facts.Claimant, s.facts.ClaimDone, s.facts.ClaimAt = c.Holder, c.Phase == keys.Stored, c.At
}

func (s *Sidecar) inspect(ctx context.Context) error {
	s.facts.PeerData = s.peerData(ctx)
	return s.look(ctx)
}

// peerData returns the name of a peer that has data, if any.
func (s *Sidecar) peerData(ctx context.Context) string { return s.findPeer(ctx, s.counts) }

// findPeer returns the name of a peer whose seal status matches, if any. It queries all peers concurrently and ignores
// those that do not respond, as none does before the first start.
func (s *Sidecar) findPeer(ctx context.Context, matches func(vault.Seal) bool) (pod string) {
	var wg sync.WaitGroup
	var mu sync.Mutex
	for name, peer := range s.o.Peers {
		wg.Go(func() {
			if st, err := peer.SealStatus(ctx); err == nil && matches(st) {
				mu.Lock()
				defer mu.Unlock()
				pod = max(pod, name) // deterministic choice
			}
		})
	}
	wg.Wait()
	return pod
}

// counts reports whether a peer has data. While an interrupted restore is being repeated, a sealed peer has none: it
// reports itself as initialized only because it tried to join the first attempt.
func (s *Sidecar) counts(peer vault.Seal) bool {
	return peer.Initialised && (!peer.Sealed || s.facts.Fresh != storage.Restore)
}

// look reads claim and inventory.
func (s *Sidecar) look(ctx context.Context) error {
	c, err := s.o.Ring.ReadClaim(ctx)
	if errors.Is(err, custody.ErrUnavailable) && s.facts.Initialised && s.facts.Fresh == storage.Restore {
		// The claim does not affect the wipe of an interrupted restore, which must also work while the claim's region is
		// down. The empty Vault is inspected again, so it is never initialized without the claim.
		s.facts.Inspected, s.nextInspection = true, s.now().Add(inspectInterval)
		return nil
	}
	if err != nil {
		return err
	}
	inv, err := s.o.Ring.Inventory(ctx)
	if errors.Is(err, custody.ErrDenied) && s.facts.AutoUnseal && c.Phase == keys.Stored {
		// Access to the recovery keys was revoked. The claim shows that all of them are stored.
		inv, err = keys.Inventory{Shares: s.o.Shares, Root: true, Live: s.o.Shares}, nil
	}
	if err != nil {
		return err
	}
	tokens := false
	if !c.Found() {
		if tokens, err = s.o.Ring.HasTokens(ctx); err != nil {
			return err
		}
	}
	s.claim(c)
	f := &s.facts
	f.Tokens = tokens
	f.KeyShares, f.RootKey, f.LiveKeys, f.Inspected = inv.Shares, inv.Root, inv.Live, true
	s.nextInspection = s.now().Add(inspectInterval)
	return nil
}

func (s *Sidecar) init(ctx context.Context) error {
	// Recheck the peers: one with data may have started while the key store calls were running.
	s.facts.PeerData = s.peerData(ctx)
	if machine.Decide(s.facts).Step != machine.Init {
		return nil
	}
	k, err := s.method.initialize(ctx)
	s.facts.InitFailed = trouble("refused", err)
	if err != nil {
		return err
	}
	s.manualKeys, s.facts.KeysInHand, s.incomplete = k, true, true
	return nil
}

func (s *Sidecar) keep(ctx context.Context) error {
	if err := s.method.save(ctx); err != nil {
		return err
	}
	if err := s.o.Ring.Keep(ctx, s.manualKeys); err != nil {
		return err
	}
	c, err := s.o.Ring.Sign(ctx, keys.Claim{Holder: s.o.Holder, Phase: keys.Stored, At: s.now(), Event: keys.Serving})
	if err != nil {
		return err
	}
	s.claim(c)
	s.manualKeys.Wipe()
	s.manualKeys = nil
	return nil
}

// allowElection shortens the outage after a restart of all pods. A newly unsealed Vault waits 3 to 6 s for a leader
// before it starts an election, and a reload ends that wait. Without pre-vote, the wait protects the current leader.
// A former leader also waits, so that a standby takes over from a Vault that keeps crashing.
func (s *Sidecar) allowElection() {
	if s.o.Reload == nil || !s.last.PreVote || s.wasActive {
		return
	}
	err := s.o.Reload()
	if err != nil {
		s.o.Log.Warn("cannot reload Vault, so its first election takes longer", "pod", s.o.Pod, "error", err.Error())
	}
}

// tokensLast reports the tokens' expiries to TokensLast.
func (s *Sidecar) tokensLast(until map[string]time.Time) {
	s.tokens = until
	if s.o.TokensLast != nil {
		s.o.TokensLast(until)
	}
}

// reservation converts a provisioning warning to a Trouble.
func reservation(text string) machine.Trouble {
	if text == "" {
		return machine.Trouble{}
	}
	return machine.Trouble{Kind: "reservation", Text: text}
}

func (s *Sidecar) provisioned(r provision.Result, err error) error {
	if r.Tokens != nil {
		s.tokensLast(r.Tokens)
	}
	f := &s.facts
	f.Provision = trouble("failing", err)
	if err != nil {
		s.incomplete = s.incomplete || errors.Is(err, provision.ErrDead)
		if failed, ok := errors.AsType[*keys.Failure](err); ok {
			s.count(failed)
		}
		return err
	}
	if r.Denied != nil {
		s.count(r.Denied)
	}
	f.Provision = reservation(r.Reservation)
	f.Provisioned, s.incomplete = true, false
	s.renewAt = s.now().Add(r.RenewIn)
	return nil
}
