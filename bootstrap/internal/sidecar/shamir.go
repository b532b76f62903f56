package sidecar

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/blob"
	"github.com/vaultproof/vaultproof/bootstrap/internal/machine"
	"github.com/vaultproof/vaultproof/bootstrap/internal/seal"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
)

// prefetchAgain is the initial delay between prefetches for an unresponsive Vault. The keys may not exist yet, as before
// the first start. The delay doubles up to prefetchRarely.
const prefetchAgain, prefetchRarely = 5 * time.Second, time.Minute

// shamir unseals Vault with the unseal keys in the key store.
type shamir struct{ *Sidecar }

func (shamir) observe()                   {}
func (shamir) unsealed()                  {}
func (shamir) save(context.Context) error { return nil }

func (s shamir) initialize(ctx context.Context) (*vault.Keys, error) {
	return s.o.Vault.Init(ctx, s.o.Shares, s.o.Threshold)
}

func (s shamir) do(ctx context.Context, step machine.Step) error {
	if step != machine.Prefetch {
		return unknownStep(step)
	}
	// A failure is reported when the shares are needed.
	s.prefetchPause = min(max(2*s.prefetchPause, prefetchAgain), prefetchRarely)
	s.prefetchAt = s.now().Add(s.prefetchPause)
	if s.unsealer.Fetch(ctx, s.facts.Threshold, s.now()) == nil {
		s.prefetched = true
	}
	return nil
}

func (s shamir) unseal(ctx context.Context) error {
	f := &s.facts
	opened, err := s.unsealer.Open(ctx, f.Threshold, s.last, s.now())
	f.Missing, f.TooFew, f.BadShares, f.Unsealing, f.Custody = nil, false, machine.Trouble{}, machine.Trouble{}, machine.Trouble{}
	var few *seal.TooFewError
	var failed *keys.Failure
	switch {
	case err == nil && !opened:
		s.joinUntil = s.now().Add(joinFor)
	case err == nil:
		s.allowElection()
		return s.finish(ctx)
	case errors.As(err, &few):
		f.Missing, f.TooFew = few.Missing, true
		_ = s.custody(few.Causes)
		s.explain(ctx, few)
	case errors.Is(err, seal.ErrWrong):
		f.BadShares = machine.Trouble{Kind: "wrong", Text: err.Error()}
	case errors.As(err, &failed):
		return s.custody(err)
	default:
		f.Unsealing = machine.Trouble{Kind: "refused", Text: err.Error()}
	}
	return err
}

// challenge implements seal.Opener.Challenge.
func (s shamir) challenge(ctx context.Context) (*blob.Blob, error) {
	if len(s.o.Peers) == 0 {
		return nil, nil
	}
	hasData, err := s.o.Vault.HasData(ctx)
	if hasData || err != nil { // the doubt must not keep a Vault with data sealed
		return nil, nil
	}
	for _, peer := range s.o.Peers {
		var challenge blob.Blob
		challenge, err = peer.Challenge(ctx)
		if err == nil {
			return &challenge, nil
		}
	}
	return nil, fmt.Errorf("this Vault is empty, and waits for an active pod to join: %w", err)
}

// finish completes a claim whose holder died after storing the last key but before signing.
func (s shamir) finish(ctx context.Context) error {
	if s.o.Ordinal != 0 || s.facts.ClaimDone {
		return nil
	}
	c, err := s.o.Ring.ReadClaim(ctx)
	if err == nil && c.Found() && c.Phase != keys.Stored {
		c.Phase, c.At = keys.Stored, s.now()
		c, err = s.o.Ring.Sign(ctx, c)
	}
	if err == nil {
		s.claim(c)
	}
	return err
}
