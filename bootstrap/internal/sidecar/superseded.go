package sidecar

import (
	"context"

	"github.com/vaultproof/vaultproof/bootstrap/internal/takeover"
)

// observeClaim records in the facts what the claim allows.
func (s *Sidecar) observeClaim() {
	if s.o.Claim == nil {
		return
	}
	f := &s.facts
	// A restore is proven only once Vault is unsealed, which a superseded one is not until it has signed the claim.
	restoring := f.Restoring || f.Loaded && f.Standing.SupersededBy == ""
	hasData := (f.Initialised || f.AwaitsStart) && f.Fresh == "" && !restoring
	state := s.o.Claim.Observe(takeover.Vault{HasData: hasData, Unsealed: hasData && f.Answers && !f.Sealed})
	f.Standing, f.Refusal = state.Standing, state.Refusal
	if f.Standing.SupersededBy != "" {
		s.unsealer.Wipe() // discard prefetched keys
	}
}

// mayUnseal reads the claim, and returns an error only if this Vault is superseded. Call it once the keys are available:
// the network of a returning cluster could otherwise recover between the two reads.
func (s *Sidecar) mayUnseal(ctx context.Context) error {
	if s.o.Claim == nil {
		return nil
	}
	standing := s.o.Claim.Refresh(ctx)
	if standing.SupersededBy == "" {
		return nil
	}
	return standing.Err()
}

// stopOld reads the claim again, because a restore into this pod may just have reversed it.
func (s *Sidecar) stopOld(ctx context.Context) error {
	if s.mayUnseal(ctx) == nil {
		return nil
	}
	return s.signaled(s.o.Stop())
}
