package inject

import (
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/promisecheck"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// Condition is a reason to undo the run's faults and to start no other.
type Condition uint8

// The stop conditions.
const (
	// Halted means that an operator halted the run.
	Halted Condition = iota + 1
	// LeaseLost means that an operator or another run deleted the run's Lease.
	LeaseLost
	// PodLost means that another actor deleted or evicted a Vault pod, or that its node or its network failed.
	PodLost
	// PodFailed means that Vault crashed or sealed during a fault that did not affect its pod.
	PodFailed
	// Violated means that Vault lost writes, or that a restarted pod was not unsealed in time.
	Violated
)

// Stop is the error of a stop condition. It wraps fault.ErrStopped.
type Stop struct {
	error
	Condition Condition
	since     time.Time // when the condition began, if it took time to confirm
}

func (s *Stop) Unwrap() error { return s.error }

// StopAfter returns the stop for the violation of a promise.
func StopAfter(v report.Violation) *Stop { return newStop(Violated, fmt.Errorf("%s", v.Observed[0])) }

// Is adds fault.ErrPodLost to the errors that a stop wraps.
func (s *Stop) Is(other error) bool { return other == fault.ErrPodLost && s.Condition == PodLost }

func newStop(condition Condition, why error) *Stop {
	return &Stop{error: fmt.Errorf("%w, because %w", fault.ErrStopped, why), Condition: condition}
}

// Promises finds the violations after which another fault could destroy more data, or leave Vault sealed.
type Promises struct {
	// History returns the client operations so far.
	History func() []history.Op
	// Accepted, if set, reports whether the user has accepted the violations of the re-unseal promise.
	Accepted func(report.Promise) bool
}

// violation returns the first violation, or nil. A late unseal that an overloaded machine may explain prevents the next
// fault, but does not end the current one, whose remaining time may settle the question.
func (p *Promises) violation(log *timeline.Log, duringFault bool) *Stop {
	lost := promisecheck.Durability(p.History()).Broken()
	if len(lost) > 0 {
		return newStop(Violated, fmt.Errorf("Vault lost an acknowledged write: %s", lost[0].Broken[0]))
	}
	now := time.Now()
	unsealing := promisecheck.Reunseal(append(log.Since(now), timeline.Event{At: now}))
	if len(unsealing.Violations) == 0 || p.Accepted != nil && p.Accepted(unsealing) {
		return nil
	}
	for _, v := range unsealing.Violations {
		if v.Unjudged == "" || !duringFault {
			return StopAfter(v)
		}
	}
	return nil
}
