package sidecar

import (
	"context"
	"errors"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
)

// teardownFor is how long Vault may be unresponsive after announcing that it is no longer active. By then it has
// finished its requests and only has to shut down Raft, which takes milliseconds.
//
// Raft's shutdown can block forever: a leader that was partitioned for a few seconds may leak a goroutine
// (hashicorp/raft#612). That process's next sys/seal then hangs with the keys in memory.
const teardownFor = 10 * time.Second

// blockedFor is how long Vault may be unresponsive for no known reason. Its liveness probe cannot detect that, because
// it could not distinguish a deadlock from a leader that is loading.
const blockedFor = 3 * time.Minute

// RoleChange reports the states in which a healthy Vault does not respond. control.Dir implements it.
type RoleChange interface {
	Loading() bool
	Loaded()
	InProgress() bool
}

// Teardown provides the hooks to detect and kill a Vault that hangs.
type Teardown struct {
	// InactiveSince returns when Vault announced that it is not active, or the zero time if that is not its last
	// announcement. A Vault that is becoming active may be unresponsive for minutes, but announces that first.
	InactiveSince func() time.Time
	// End makes Vault's container kill the Vault process.
	End func() error
	// RoleChange is optional. Without it, only a hang while sealing is detected.
	RoleChange RoleChange
}

// poll requests the seal status, and records in the facts whether Vault hangs.
func (s *Sidecar) poll(ctx context.Context) (vault.Seal, error) {
	var change RoleChange
	if s.o.Teardown != nil {
		change = s.o.Teardown.RoleChange
	}
	// Only the response to a request that follows the announcement shows that Vault has finished loading.
	loading := change != nil && change.Loading()
	status, err := s.sealStatus(ctx)
	if loading && err == nil {
		change.Loaded()
	}
	s.watchTeardown(err)
	if change != nil {
		s.watchBlocked(err, change)
	}
	return status, err
}

// watchBlocked records in the facts whether Vault has been unresponsive for too long without a reason.
func (s *Sidecar) watchBlocked(err error, change RoleChange) {
	timedOut := errors.Is(err, context.DeadlineExceeded)
	if timedOut && change.InProgress() {
		s.respondedAt = s.now() // the handover holds Vault, which has announced that it is not active
		s.facts.SealHangs = false
	}
	if !timedOut || s.blockedSince.IsZero() || change.Loading() || s.facts.AwaitsSnapshot() {
		s.blockedSince = s.now()
	}
	s.facts.Deadlocked = s.now().Sub(s.blockedSince) >= blockedFor
}

// watchTeardown records in the facts whether Vault hangs while sealing. err is from the last seal status request.
func (s *Sidecar) watchTeardown(err error) {
	s.facts.SealHangs = false
	switch {
	case err == nil:
		s.respondedAt = s.now()
	case !errors.Is(err, context.DeadlineExceeded):
		s.respondedAt = time.Time{} // the process is gone, and the next one may take its time to start
	case s.o.Teardown != nil && !s.respondedAt.IsZero():
		since := s.o.Teardown.InactiveSince()
		s.facts.SealHangs = since.After(s.respondedAt) && s.now().Sub(since) >= teardownFor
	}
}

// endVault requests that Vault's process be killed. The pod and its hold remain.
func (s *Sidecar) endVault() error { return s.signaled(s.o.Teardown.End()) }

// signaled records the result of a request to Vault's container in the facts.
func (s *Sidecar) signaled(err error) error {
	s.facts.Ending = trouble("failing", err)
	return err
}
