package trial

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/inject"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Run injects a fault once, with load before, during and after it, and records it in the report. It waits
// for an overloaded machine before the injection. It returns an error, which the check should return as its
// result, if there was no witness, too little traffic or no recovery.
func Run(ctx context.Context, r *conformance.Case, n int, p Plan) (Result, error) {
	timeout := admissionTimeout + HealthyTimeout + faultTime + overtime(p.Outage+r.Unsure) + p.recoveryTimeout() + inject.RoutingTimeout
	ctx, cancel := context.WithTimeout(ctx, timeout+p.HeldFor)
	defer cancel()
	t := newCheckTrial(ctx, r, n, p)
	if err := r.Traffic.Expired(time.Now()); err != nil {
		return t.res, r.ObservationError(err)
	}
	outcome, err := t.engine.Run(ctx)
	if err != nil && t.At().IsZero() { // the injection never began
		return t.res, preflightResult(r, err)
	}
	if err != nil {
		return t.res, t.notInjected(ctx, err)
	}
	faultErr := cmp.Or(timedOutSince(ctx, r, t.At(), outcome.Witness), r.ObservationError(outcome.Renew), outcome.During)
	if outcome.Undo != nil {
		t.record.Unjudged = "the fault could not be undone"
		r.Fault(t.entry())
		return t.res, undoFailed(r, t.res.ID, faultErr, outcome.Undo)
	}
	t.undone.Store(true)
	if outcome.Stopped != nil {
		t.Over()
		t.record.Unjudged = outcome.Stopped.Error()
		soFar := probe.Outages(r.Log.Since(t.At()), t.At(), time.Now())
		recordOutage(&t.record, probe.Total(soFar), soFar)
		r.Fault(t.entry())
		return t.res, r.ObservationError(outcome.Stopped)
	}
	noteDisruptionEnd(r, t.res.ID, outcome.Span.End)
	t.measure(ctx, outcome)
	return t.res, t.conclude(ctx, outcome, faultErr)
}

// checkTrial connects the engine to a check and its report.
type checkTrial struct {
	Injection
	engine inject.Trial
	plan   Plan
	n      int
	res    Result
	held   *holding
	// returnErr is the result of Plan.Return, and recovery evaluates the latest wait for a healthy Vault.
	returnErr error
	recovery  func(Result) error
}

func newCheckTrial(ctx context.Context, r *conformance.Case, n int, p Plan) *checkTrial {
	check := cmp.Or(p.Check, r.Check.ID)
	id := r.FaultID(check, n)
	t := &checkTrial{plan: p, n: n, res: Result{ID: id, Vault: TraitsOf(ctx, r)}, held: holdOnCluster(r, p.Outage)}
	t.res.lockMoved = lockHasMoved(t.res.Vault, r.Log)
	t.plan.Return = onCluster(r).keepingFailure(ctx, p.Return)
	record := report.Fault{ID: id, Check: check, BudgetMS: float64(p.Outage.Milliseconds())}
	t.Injection = Injection{r: r, steps: &t.engine.Sequence, record: record}
	overload := func(from, to time.Time) string { return overload(r, from, to) }
	machine := &admission{r: r, id: id, shed: r.Traffic.Shed, overload: overload}
	t.engine = inject.Trial{
		ID: id, Env: r.Faults, Decider: r.Faults, Guard: r.Guard, Log: r.Log, HeldFor: p.HeldFor,
		Vault: r.Target, Traits: r.Traits, Service: r.Target.ActiveService, Load: r.Traffic,
		Ready: func(ctx context.Context) ([]target.PodState, error) { return r.WaitHealthy(ctx, HealthyTimeout) },
		Admit: machine.wait, Discarded: r.Repeat,
		Step:   func(step string) { r.By("%s: %s", id, step) },
		Choose: t.choose, Injected: t.injected, Recovered: t.recovered,
	}
	if p.Hold != nil {
		t.engine.During = append(t.engine.During, t.hold)
	}
	return t
}

func (t *checkTrial) choose(ctx context.Context, pods []target.PodState, active target.PodState) (fault.Fault, error) {
	t.res.Active = active.Pod.Name
	f, err := t.plan.Make(ctx, pods, active)
	if err != nil {
		return nil, err
	}
	t.res.Kind, t.res.Target = f.Kind(), f.Target()
	t.res.Standby = onlyStandbys(f.Target(), pods)
	if err := t.r.Traffic.ResetDefaultClient(ctx); err != nil {
		t.r.Note("cannot start the default client for %s: %v", t.res.ID, err)
	}
	// Seeded jitter keeps the faults from synchronizing with one of Vault's timers.
	t.engine.Jitter = time.Duration(t.r.Rand.Int64N(int64(time.Second)))
	return f, nil
}

// onlyStandbys reports whether a fault's target is a standby, or a node that runs only standbys.
func onlyStandbys(name string, states []target.PodState) bool {
	affected := slices.DeleteFunc(slices.Clone(states), func(s target.PodState) bool {
		return s.Pod.Name != name && s.Pod.Spec.NodeName != name
	})
	return len(affected) > 0 && !slices.ContainsFunc(affected, func(s target.PodState) bool { return s.IsSelf })
}

func (t *checkTrial) injected() {
	t.r.DeferCleanup(t.cleanUp)
	t.res.At = t.At()
	t.record.Standby = t.res.Standby
	if t.plan.Outage > 0 {
		t.record.Limits = t.r.Limits(max(t.r.Trials, t.n))
	}
}

func (t *checkTrial) fault() ActiveFault {
	return ActiveFault{Trial: t.n, At: t.At(), Active: t.res.Active}
}

func (t *checkTrial) hold(ctx context.Context) error {
	t.r.By("%s: observing Vault until the fault is undone", t.res.ID)
	observe := onCluster(t.r).keepingFailure(ctx, t.plan.Hold)
	if t.plan.Outage > 0 {
		observe = t.held.after(observe)
	}
	defer t.r.By("%s: undoing the fault", t.res.ID)
	return observe(ctx, t.fault())
}

func (t *checkTrial) recovered(ctx context.Context) error {
	t.r.By("%s: waiting for Vault to recover", t.res.ID)
	if t.recovery == nil { // the second call only verifies that the recovery lasts
		stop := t.plan.watchReturn(ctx, t.fault())
		defer func() { t.returnErr = stop() }()
	}
	pods, err := t.r.WaitHealthy(ctx, t.plan.recoveryTimeout())
	t.recovery = onCluster(t.r).recoveryResult(ctx, t.plan, pods, err)
	return err
}
