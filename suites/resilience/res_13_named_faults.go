package resilience

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/alerts"
	"github.com/vaultproof/vaultproof/pkg/fault/catalog"
	"github.com/vaultproof/vaultproof/pkg/fault/schedule"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

// heldLifetime is when a named fault expires unless the run renews it.
const heldLifetime = 3 * time.Minute

var alertNotFired = conformance.Cause{
	ID: "alert-did-not-fire", Risk: conformance.RiskOutage,
	Problem: "A fault does not cause the expected alert",
	Fix: "Check that Prometheus loads the rule and scrapes every Vault pod, and that --hold exceeds the rule's `for` " +
		"plus the scrape and evaluation intervals.",
}

var _ = conformance.Explain(res13, alertNotFired)

// injectNamedFaults runs a game day. Unlike a walk, it cannot pass without one of its faults.
func injectNamedFaults(ctx context.Context, r *conformance.Case) error {
	var steps []schedule.Step
	expected := map[string][]alerts.Selector{}
	for i, name := range r.GameDay.Faults {
		expected[name] = conformance.Observe(alerts.Select(r.Target.Namespace, r.GameDay.AlertsOf(name)))
		err := r.Alerts.RequireRules(ctx, expected[name])
		if err != nil {
			return alertResult(r, name, err)
		}
		step := schedule.Step{N: i + 1, Kind: name, Target: "the active pod"}
		if conformance.NamedFaults[name].Lasts {
			step.Hold = cmp.Or(r.GameDay.Hold, maxHold)
		}
		steps = append(steps, step)
	}
	plan := func(s schedule.Step) trial.Plan {
		r.Alerts.AwaitQuiet(ctx, expected[s.Kind], func(step string) { r.By("%s", step) })
		return planNamedFault(r, s)
	}
	followed, err := trial.Follow(ctx, r, steps, plan, func(s schedule.Step, res trial.Result) error {
		fired := r.Alerts.During(ctx, res.At, res.Undone)
		alertErr := alertResult(r, s.Kind, alerts.Expect(fired, expected[s.Kind]))
		err := trial.JoinErrors([]error{evaluateNamedFault(r, s, res), alertErr})
		if err != nil && ctx.Err() != nil { // it rests only on the record, so a cancellation cannot have caused it
			_ = r.Proven(fmt.Errorf("%s: %w", s, err))
		}
		return err
	})
	if len(followed.LeftOut) > 0 {
		err = trial.JoinErrors([]error{err, r.Inconclusive("a fault of --faults did not run: %s", skipReasons(followed.LeftOut))})
	}
	if err != nil {
		return err
	}
	return r.ObservationError(trial.ResetBackoff(ctx, r, followed.Results[len(followed.Results)-1]))
}

func planNamedFault(r *conformance.Case, s schedule.Step) trial.Plan {
	p := trial.Plan{HeldFor: s.Hold, Outage: budgetOfNamedFault(r, s.Kind)}
	p.Make = func(ctx context.Context, states []target.PodState, active target.PodState) (fault.Fault, error) {
		s.Target = active.Pod.Name
		return faultForStep(ctx, r, s, aimAtActive(r, states, active, heldLifetime))
	}
	if s.Hold > 0 {
		p.Hold = func(ctx context.Context, _ trial.ActiveFault) error {
			return r.ObservationError(r.Traffic.Flow(ctx, s.Hold))
		}
	}
	return p
}

// budgetOfNamedFault returns the budget of the fault's own check, or 0 if this Vault cannot serve during the fault.
func budgetOfNamedFault(r *conformance.Case, name string) time.Duration {
	if name == string(catalog.QuorumLoss) || r.Traits.Standalone {
		return 0
	}
	return r.BudgetOf(conformance.NamedFaults[name].Check)
}

// evaluateNamedFault applies the fault's budget. Without one, only the outage after the undo is limited, as in a walk.
func evaluateNamedFault(r *conformance.Case, s schedule.Step, res trial.Result) error {
	budget := budgetOfNamedFault(r, s.Kind)
	if budget == 0 && s.Hold > 0 {
		if res.Outage.LowerBound() && s.Kind != string(catalog.QuorumLoss) {
			r.Warn("clients were out until the run ended %s of %s", res.Kind, res.Target)
		}
		budget, res = r.Budget, outageAfter(res, res.Ending)
	}
	err := trial.Ended(res)
	if err != nil || budget == 0 {
		return err
	}
	return trial.HeldToBudget(r, []trial.Result{res}, budget)
}

func alertResult(r *conformance.Case, name string, err error) error {
	if errors.Is(err, alerts.ErrNotFired) {
		return alertNotFired.Of(name).Wrap("", fmt.Errorf("%s: %w", name, err))
	}
	return r.ObservationError(err)
}
