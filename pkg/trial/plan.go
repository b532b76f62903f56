// Package trial injects a fault into Vault once or repeatedly under load, and records the effect on
// clients, labels and endpoints. In a check of kind conformance.Chaos, this deletes the active pod and
// checks the length of the outage:
//
//	return trial.Outages(ctx, r, trial.Plan{
//		Make: func(_ context.Context, _ []target.PodState, active target.PodState) (fault.Fault, error) {
//			return &fault.PodDelete{Env: r.Faults, Pod: active.Pod.Name}, nil
//		},
//		Outage: 8 * time.Second,
//	}, trial.TookOver)
//
// The check that plans a trial decides what its result means.
package trial

import (
	"context"
	"time"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/inject"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

const (
	// Calm is the length of the period before a fault that serves as its baseline.
	Calm = inject.StablePeriod
	// HealthyTimeout is how long Vault may take to become healthy again. It matches the timeout for a standby
	// restart in the rehearsal, because moving a cloud disk to another node takes minutes. Clients must be
	// served much sooner, which the budgets enforce.
	HealthyTimeout = 5 * time.Minute
	// faultTime is how long a trial may take, excluding the waits for a healthy Vault before and after the fault.
	faultTime = 4 * time.Minute
)

// Plan describes how a trial injects a fault.
type Plan struct {
	// Check is the ID that the faults are reported under. Empty means the running check.
	Check string
	// Make returns the fault to inject, given the state of Vault just before it.
	Make func(ctx context.Context, states []target.PodState, active target.PodState) (fault.Fault, error)
	// Hold, if set, is called after the fault's witness is found. A fault that lasts until it is undone
	// needs one. It is undone when Hold returns or, if the plan has a budget, as soon after that as clients are served
	// or the budget has expired; see [Overtime].
	Hold func(ctx context.Context, hit ActiveFault) error
	// HeldFor, if set, is how long Hold takes. The fault is renewed meanwhile, so its Duration can be shorter.
	HeldFor time.Duration
	// UndoBegan, if set, returns when Hold began to undo another fault, which may have ended the outage.
	UndoBegan func() time.Time
	// Return, if set, is called after the fault is undone, to observe the recovery. Its context ends when
	// Vault is healthy again.
	Return func(ctx context.Context, hit ActiveFault) error
	// Outage is the outage budget, which the report shows next to the measured outage. It is 0 if the plan
	// does not test the outage.
	Outage time.Duration
}

// recoveryTimeout is how long Vault may take to become healthy after the fault. It is at least the outage budget.
func (p Plan) recoveryTimeout() time.Duration { return max(HealthyTimeout, p.Outage) }

// ActiveFault describes a fault that has taken effect.
type ActiveFault struct {
	Trial  int
	At     time.Time // of the injection
	Active string    // the pod that was active at that time
}

// Result is the outcome of a trial.
type Result struct {
	ID     string // of the fault, RES-01#1
	Kind   string
	Target string
	Active string    // the pod that was active before
	At     time.Time // when the injection was requested
	Hit    time.Time // when the witness was found
	Ending time.Time // when the undo was requested
	Undone time.Time // when the fault ended or, with nothing to undo, when Vault was healthy
	End    time.Time
	Outage probe.Window  // the sum of the trial's outages
	Late   time.Duration // the prober's longest delay in starting an operation
	// Contention is the factor by which Vault's work took longer than on an idle machine.
	Contention float64
	// Standby is true if the fault hit only standbys.
	Standby bool
	// Apart is true if Vault and the load run on different machines.
	Apart  bool
	Phases report.Phases
	// Vault holds the traits of the Vault, as far as they could be detected.
	Vault target.Traits
	// Events holds the state changes of the entire run up to End, and the operations of this trial.
	Events []timeline.Event

	// deducted is the time that atBest subtracted from the outage because the machine was overloaded.
	deducted time.Duration

	// lockMoved is the result of lockHasMoved before the trial.
	lockMoved bool
}

// withoutEvents returns the result without its events, which would dominate memory use over many trials.
func (r Result) withoutEvents() Result {
	r.Events = nil
	return r
}

// ImpactTime returns when the fault took effect, which is when requests began to fail. Injection takes most of a
// second, or several on a busy machine, during which Vault still serves requests. If no request failed
// before the witness was found, ImpactTime returns when the injection was requested.
func (r Result) ImpactTime() time.Time {
	if start := r.Outage.Start; start.After(r.At) && start.Before(r.Hit) {
		return start
	}
	return r.At
}

// Elected returns when another pod became active, according to Phases, or the zero time if none did.
func (r Result) Elected() time.Time { return r.phase(r.Phases.Elected) }

// Routed returns when the Service routed only to the new active pod, or the zero time if it never did.
func (r Result) Routed() time.Time { return r.phase(r.Phases.Routed) }

func (r Result) phase(ms *float64) time.Time {
	if ms == nil {
		return time.Time{}
	}
	return r.At.Add(time.Duration(*ms * float64(time.Millisecond)))
}
