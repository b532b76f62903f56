package conformance

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// The limits above which a machine is overloaded.
const (
	// MaxContention leaves room for two cores, which show 1.3 to 2.5 between faults, and about 3 with the tenant
	// cluster. Up to 10, a graceful failover still took less than 1 s.
	MaxContention = timeline.MaxContention
	// MaxLateness is well above the tens of milliseconds by which a prober on a busy node is late.
	MaxLateness = 250 * time.Millisecond
)

// Machine is the state of the machine that sends the load, during some period.
type Machine struct {
	// Late is the longest delay of work that does not depend on Vault, such as starting a request.
	Late time.Duration
	// Contention is the factor by which work took longer than on an idle machine.
	Contention float64
}

// Overload returns the evidence that the machine was overloaded, or "" if it was not. It is the only definition of
// overload. Before a fault, it delays the injection. Afterward, it can make a timing failure inconclusive, but it
// must never make a limit count as met or cause a retry: retrying only bad results lets a slow Vault pass.
func (m Machine) Overload() string {
	var evidence []string
	if m.Late > MaxLateness {
		evidence = append(evidence, fmt.Sprintf("the prober started a request %s late (limit %s)",
			m.Late.Round(10*time.Millisecond), MaxLateness))
	}
	if m.Contention > MaxContention {
		evidence = append(evidence, fmt.Sprintf("work took %.1f times as long as on an idle machine (limit %.0f)",
			m.Contention, MaxContention))
	}
	return strings.Join(evidence, ", and ")
}

// Machine returns the state of the machine between from and to. t is nil if no load is running.
func (t *Traffic) Machine(events []timeline.Event, from, to time.Time) Machine {
	m := Machine{Contention: t.Contention(events, from, to)}
	if t != nil && t.Load != nil {
		m.Late = t.Lateness(from, to)
	}
	return m
}

// overloadError marks an inconclusive result that an overloaded machine caused.
type overloadError struct{ error }

func (e overloadError) Unwrap() error { return e.error }

// Overloaded returns the error for a check that is inconclusive because the machine was overloaded. The run does not
// retry the check.
func (r *Case) Overloaded(format string, args ...any) error {
	return outcome.Inconclusive{Cause: overloadError{fmt.Errorf(format, args...)}}
}

// IsOverloaded reports whether err, returned by a check, is inconclusive only because the machine was overloaded.
func IsOverloaded(err error) bool {
	return errors.As(err, new(overloadError)) && !IsFailure(err)
}

// Repeat prints why an attempt was discarded, and records it in the timeline and the report. Discard an attempt only
// for a reason that is independent of its result, such as the state of the machine before the injection.
func (r *Case) Repeat(why error) {
	r.Note("%v", why)
	if r.host.Runner != nil {
		r.host.Discard(why.Error())
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.discarded = append(r.discarded, why.Error())
}

// FaultID returns the ID of the n-th fault that the check injects.
func (r *Case) FaultID(check string, n int) string { return fmt.Sprintf("%s#%d", check, n) }
