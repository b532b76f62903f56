// Package trial breaks Vault once, or many times, in one way while the load
// flows, and records what clients, labels and endpoints showed. In a check of
// kind conformance.Chaos this deletes the active pod and judges how long
// clients suffered:
//
//	return trial.Outages(ctx, r, trial.Plan{
//		Make: func(_ context.Context, _ []target.PodState, active target.PodState) (fault.Fault, error) {
//			return &fault.PodDelete{Env: r.Faults, Pod: active.Pod.Name}, nil
//		},
//		Outage: 8 * time.Second,
//	}, trial.TookOver)
//
// What a trial means is judged by the check that plans it.
package trial

import (
	"context"
	"time"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/timeline"
)

const (
	// Calm is how far back the load counts as that before a fault.
	Calm = 5 * time.Second
	// share is how long the load flows at least before a fault and after its end, to
	// show that what is seen in between comes from the fault; as long as whoever judges
	// the whole run asks for (pkg/judge). Between two faults it is both.
	share = 3 * time.Second
	// WholeTimeout is how long Vault may take to be whole again, as after the restart of a standby in the
	// rehearsal: the disk of a cloud moves to another node in minutes. Clients are served long before,
	// which the budgets are for.
	WholeTimeout = 5 * time.Minute
	// faultTime is what a trial may take beside waiting for a whole Vault before its fault and after it.
	faultTime = 4 * time.Minute
)

// Plan is one way of breaking Vault.
type Plan struct {
	// Check is what the faults are reported under; empty means the check that runs.
	Check string
	// Make chooses the fault, given how Vault is before it.
	Make func(ctx context.Context, states []target.PodState, active target.PodState) (fault.Fault, error)
	// Hold, if set, is called while the fault lasts, after its witness; when
	// it returns the fault is undone.
	Hold func(ctx context.Context, hit Struck) error
	// Return, if set, looks on from when the fault was undone until Vault is whole again, which is
	// when its context ends.
	Return func(ctx context.Context, hit Struck) error
	// Outage is how long clients may suffer, as the report shows it beside what
	// they did; 0 if the plan is about something else.
	Outage time.Duration
}

// patience is how long Vault may take to be whole again after the fault: no less than clients may wait.
func (p Plan) patience() time.Duration { return max(WholeTimeout, p.Outage) }

// Struck is a fault that has hit.
type Struck struct {
	Trial  int
	At     time.Time // of the injection
	Active string    // the pod that was active then
}

// Result is what a trial showed.
type Result struct {
	ID     string // of the fault, RES-01#1
	Kind   string
	Target string
	Active string    // the pod that was active before
	At     time.Time // when the injection was asked for
	Hit    time.Time // when a witness had seen it
	Ending time.Time // when its end was asked for
	Undone time.Time // when the fault was over; of one with nothing to undo, when Vault was whole
	End    time.Time
	Outage probe.Window
	Late   time.Duration // of the load's own operations, at most
	// Contention is how many times as long as on an idle machine Vault's work took meanwhile.
	Contention float64
	// Apart is set if Vault's machines are others than that of the load.
	Apart  bool
	Phases report.Phases
	// Vault is what kind of Vault it is, as far as that was learnt.
	Vault target.Traits
	// Events are the states of the whole run up to End, and the operations of the trial.
	Events []timeline.Event

	// deducted is what atBest has taken off the outage because the machine was busy.
	deducted time.Duration
}

// judged is what is kept of a result that was judged: the events of many trials together
// would take more memory than all the rest.
func (r Result) judged() Result {
	r.Events = nil
	return r
}

// Felt is when the fault took effect. To inject it takes a good part of a second, and several on
// a busy machine, in which Vault serves as before: clients failed from this moment on. It is the
// moment at which the injection was asked for if they did not before a witness saw it.
func (r Result) Felt() time.Time {
	if start := r.Outage.Start; start.After(r.At) && start.Before(r.Hit) {
		return start
	}
	return r.At
}

// Elected is when another pod became active, as phases tell it; zero if none
// did.
func (r Result) Elected() time.Time { return r.phase(r.Phases.Elected) }

// Routed is when the Service had the new active pod alone; zero if never.
func (r Result) Routed() time.Time { return r.phase(r.Phases.Routed) }

func (r Result) phase(ms *float64) time.Time {
	if ms == nil {
		return time.Time{}
	}
	return r.At.Add(time.Duration(*ms * float64(time.Millisecond)))
}
