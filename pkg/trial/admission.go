package trial

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault/inject"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

const (
	// admissionTimeout is how long one trial may wait in total for an overloaded machine.
	admissionTimeout = 2 * time.Minute
	// admissionInterval is how often the machine's load is checked during that wait.
	admissionInterval = 500 * time.Millisecond
)

// errNotAdmitted means that a trial ended before its injection, so it observed nothing.
var errNotAdmitted = errors.New("no fault was injected")

// admission decides whether a trial counts. It does so before the injection, so the decision is independent of the
// result: a trial whose fault was injected is never discarded.
type admission struct {
	r  *conformance.Case
	id string
	// overload returns the evidence that the machine was overloaded between two instants.
	overload func(from, to time.Time) string

	// shed, if set, reduces the load until restore is called.
	shed func(context.Context) (restore func())

	waited time.Duration
}

// wait returns once the machine has not been overloaded for the length of a trial's baseline. If it had to wait, it
// reports the attempt as discarded.
func (a *admission) wait(ctx context.Context) (discarded bool, err error) {
	current := func() string { return a.overload(time.Now().Add(-inject.Baseline), time.Now()) }
	why := current()
	if why == "" {
		return false, nil
	}
	a.r.Repeat(fmt.Errorf("%s was discarded before its injection, because the machine was overloaded: %s", a.id, why))
	a.r.By("%s: waiting for the machine's overload to end", a.id)
	defer a.r.Waited(report.WaitForMachine, time.Now())
	if a.shed != nil {
		defer a.shed(ctx)()
	}
	for ; why != ""; why = current() {
		if a.waited >= admissionTimeout {
			return true, a.r.Overloaded("%w for %s, because the machine was still overloaded after %s: %s; rerun with less load on it",
				errNotAdmitted, a.id, admissionTimeout, why)
		}
		if err := timeline.Sleep(ctx, admissionInterval); err != nil {
			return true, a.r.ObservationError(err)
		}
		a.waited += admissionInterval
	}
	return true, nil
}
