// Package inject is the sequence that every fault goes through: inject it, wait for its witness, and undo it.
package inject

import (
	"context"
	"time"

	"github.com/vaultproof/vaultproof/pkg/fault"
)

// Sequence takes one fault through its steps. Call Start first.
type Sequence struct {
	Fault fault.Fault
	// OnState, if set, receives each state that the fault reaches, as named in a timeline.
	OnState func(state string)
	// OnEnd, if set, is called when the fault is undone or its injection fails, possibly more than once.
	OnEnd func()
	// UndoTimeout, if set, lets Hold undo the fault even after its context has ended.
	UndoTimeout time.Duration

	At      time.Time     // when the injection was requested
	Witness fault.Witness // zero until it is found
	Ending  time.Time     // when Hold requested the undo

	injected fault.Injected
	undo     func(context.Context) error
}

// Start injects the fault. If it succeeds, the caller must register Undo as a cleanup.
func (s *Sequence) Start(ctx context.Context) (err error) {
	s.reach("injecting")
	s.At = time.Now()
	if s.injected, err = s.Fault.Inject(ctx); err != nil {
		s.end()
		return err
	}
	s.undo = fault.Undo(s.injected)
	s.reach("injected")
	return nil
}

// AwaitWitness waits for proof that the fault took effect.
func (s *Sequence) AwaitWitness(ctx context.Context) error {
	witness, err := fault.AwaitWitness(ctx, s.injected)
	if err != nil {
		s.reach("no-witness")
		return err
	}
	s.Witness = witness
	s.reach("witnessed")
	return nil
}

// Undo undoes the fault once. If that fails, the next call retries. It is safe for concurrent use.
func (s *Sequence) Undo(ctx context.Context) error {
	err := s.undo(ctx)
	if err == nil {
		s.end()
	}
	return err
}

func (s *Sequence) end() {
	if s.OnEnd != nil {
		s.OnEnd()
	}
}

// Errors holds the error of each step of Hold, because they mean different things for a verdict.
type Errors struct{ Witness, During, Undo error }

// Hold waits for the witness, calls the during functions until one fails, and undoes the fault, even after a panic.
func (s *Sequence) Hold(ctx context.Context, during ...func(context.Context) error) (errs Errors) {
	defer func() {
		if s.UndoTimeout > 0 {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), s.UndoTimeout)
			defer cancel()
		}
		s.Ending = time.Now()
		errs.Undo = s.Undo(ctx)
	}()
	if errs.Witness = s.AwaitWitness(ctx); errs.Witness != nil {
		return errs
	}
	for _, f := range during {
		if errs.During = f(ctx); errs.During != nil {
			break
		}
	}
	return errs
}

func (s *Sequence) reach(state string) {
	if s.OnState != nil {
		s.OnState(state)
	}
}
