package control

import (
	"errors"
	"time"
)

// recoveryValidity is how long a request lasts without a renewal, so that an interrupted command causes no recovery later.
const recoveryValidity = time.Minute

// Recovery is the request to copy Vault's data and to make this pod the only voter when Vault's container next starts.
// It is the zero value without a request, and after the supervisor has accepted one.
type Recovery struct {
	Renewed time.Time
	// Failed means that the supervisor could not copy the data.
	Failed bool
}

// Valid reports whether the supervisor may act on the request.
func (r Recovery) Valid() bool { return !r.Failed && time.Since(r.Renewed) < recoveryValidity }

// RequestRecovery makes a new request, unless Vault is already recovering.
func (d Dir) RequestRecovery() error {
	return d.Update(func(s *State) {
		if !s.Recovering {
			s.Recovery = Recovery{Renewed: time.Now()}
		}
	})
}

// RenewRecovery extends the request. It fails once the supervisor has accepted it, or could not copy the data.
func (d Dir) RenewRecovery() error {
	var ended error
	err := d.Update(func(s *State) {
		switch {
		case s.Recovery.Failed:
			ended = errors.New("the copy failed: see the log of the container vault, and make sure that half of the volume is free")
		case s.Recovery == Recovery{}:
			ended = errors.New("the request has ended")
		default:
			s.Recovery.Renewed = time.Now()
		}
	})
	return errors.Join(ended, err)
}

// WithdrawRecovery ends the request, and reports whether the supervisor had already accepted it. After an error, the
// supervisor may still do so.
func (d Dir) WithdrawRecovery() (accepted bool, err error) {
	err = d.Update(func(s *State) {
		accepted = s.Recovery == Recovery{}
		s.Recovery = Recovery{}
	})
	return accepted, err
}

// AcceptRecovery reports false if the request has been withdrawn or has expired.
func (d Dir) AcceptRecovery() bool {
	valid := false
	err := d.Update(func(s *State) {
		valid = s.Recovery.Valid()
		if valid {
			s.Recovery = Recovery{}
		}
	})
	return valid && err == nil
}

// RecoveryRequested reports whether the supervisor may be copying Vault's data.
func (d Dir) RecoveryRequested() bool { return d.State().Recovery.Valid() }
