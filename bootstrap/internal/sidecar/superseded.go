package sidecar

import (
	"context"
	"fmt"

	"github.com/vaultproof/vaultproof/bootstrap/internal/takeover"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
)

// observeClaim records in the facts what the claim allows.
func (s *Sidecar) observeClaim() {
	if s.o.Claim == nil {
		return
	}
	f := &s.facts
	hasData := (f.Initialised || f.AwaitsStart) && f.Fresh == "" && !f.Restoring && !f.Loaded
	s.claimState = s.o.Claim.Observe(takeover.Vault{HasData: hasData, Unsealed: hasData && f.Answers && !f.Sealed})
	f.Standing, f.Predecessor, f.Cloned = s.claimState.Standing, s.claimState.Question.Of, s.claimState.Question.Answered
	if f.Standing.SupersededBy != "" || f.Cloned {
		s.unsealer.Wipe() // discard prefetched keys
	}
}

// mayUnseal reads the claim, and returns an error only if this Vault is superseded or may be a clone. Call it once the
// keys are available: the network of a returning cluster could otherwise recover between the two reads.
func (s *Sidecar) mayUnseal(ctx context.Context) error {
	if s.o.Claim == nil {
		return nil
	}
	state := s.o.Claim.Admit(ctx, s.peerServes)
	switch {
	case state.SupersededBy != "":
		return state.Err()
	case state.Question.Of != "":
		return fmt.Errorf("this data last served as the Vault %s, which may be running", state.Question.Of)
	}
	return nil
}

// peerServes reports whether another pod's Vault is unsealed.
func (s *Sidecar) peerServes(ctx context.Context) bool {
	return s.findPeer(ctx, func(peer vault.Seal) bool { return peer.Initialised && !peer.Sealed }) != ""
}

// stopOld reads the claim again, because a restore into this pod may just have reversed it.
func (s *Sidecar) stopOld(ctx context.Context) error {
	if s.o.Claim.Refresh(ctx).SupersededBy == "" {
		return nil
	}
	return s.signaled(s.o.Stop())
}
