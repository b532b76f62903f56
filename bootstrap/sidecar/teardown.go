package sidecar

import (
	"context"
	"errors"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/machine"
)

// teardownFor is how long Vault may be silent after it has announced that it is no longer active. By then
// Vault has ended its requests, and has only raft left to shut down, which takes milliseconds.
//
// Raft's shutdown can wait for ever: a leader that was cut off for some seconds may keep a goroutine that
// never ends (hashicorp/raft#612). The next sys/seal of that process then hangs, with the keys in memory.
const teardownFor = 10 * time.Second

// Teardown is what it takes to end a Vault that hangs as it seals itself.
type Teardown struct {
	// InactiveSince returns when Vault announced that it is not active, or the zero time if its last
	// announcement is another. A Vault that becomes active may be silent for minutes, but announces
	// that first.
	InactiveSince func() time.Time
	// End has Vault's container end its process.
	End func() error
}

// watchTeardown puts into the facts whether Vault hangs as it seals itself. err is that of the question
// about the seal that was just asked.
func (s *Sidecar) watchTeardown(err error) {
	s.facts.SealHangs = false
	switch {
	case err == nil:
		s.heardAt = s.now()
	case !errors.Is(err, context.DeadlineExceeded):
		s.heardAt = time.Time{} // the process is gone, and the next one may take its time to start
	case s.o.Teardown != nil && !s.heardAt.IsZero():
		since := s.o.Teardown.InactiveSince()
		s.facts.SealHangs = since.After(s.heardAt) && s.now().Sub(since) >= teardownFor
	}
}

// endVault asks for the end of Vault's process. The pod stays, and with the pod its hold.
func (s *Sidecar) endVault() error {
	s.facts.Ending = machine.Trouble{}
	err := s.o.Teardown.End()
	if err != nil {
		s.facts.Ending = machine.Trouble{Kind: "failing", Text: err.Error()}
	}
	return err
}
