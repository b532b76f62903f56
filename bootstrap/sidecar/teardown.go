package sidecar

import (
	"context"
	"errors"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/machine"
)

// teardownFor is how long Vault may be unresponsive after announcing that it is no longer active. By then it has
// finished its requests and only has to shut down Raft, which takes milliseconds.
//
// Raft's shutdown can block forever: a leader that was partitioned for a few seconds may leak a goroutine
// (hashicorp/raft#612). That process's next sys/seal then hangs with the keys in memory.
const teardownFor = 10 * time.Second

// Teardown provides the hooks to detect and kill a Vault that hangs while sealing.
type Teardown struct {
	// InactiveSince returns when Vault announced that it is not active, or the zero time if that is not its last
	// announcement. A Vault that is becoming active may be unresponsive for minutes, but announces that first.
	InactiveSince func() time.Time
	// End makes Vault's container kill the Vault process.
	End func() error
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
func (s *Sidecar) endVault() error {
	s.facts.Ending = machine.Trouble{}
	err := s.o.Teardown.End()
	if err != nil {
		s.facts.Ending = machine.Trouble{Kind: "failing", Text: err.Error()}
	}
	return err
}
