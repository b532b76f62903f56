package tenancy

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/deploy/terraform/runner"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

// newcomer is the tenant that is being provisioned when the active Vault is killed.
const newcomer = "vaultproof-c"

// maxKillAttempts is how often the check tries to kill the active Vault during an apply, whose duration is known only
// roughly.
const maxKillAttempts = 4

var ten12 = conformance.Check{
	ID: "TEN-12", Area: area, Level: conformance.Must,
	Title:     "an interrupted Terraform apply can be completed",
	Assertion: "if the active pod is killed during a Terraform apply, the next apply completes it and the following plan is empty",
	Source:    "hashicorp/vault#21473; Terraform: a failed apply records the resources that it created in the state",
	Observe:   "runs terraform apply for a tenant through the ingress, sends SIGKILL to the active Vault so that the outage overlaps the apply, then runs another apply and a plan",
	Timeout:   20 * time.Minute,
	Breaks:    "sends SIGKILL to the active Vault during a Terraform apply",
	Duration:  33 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "An interrupted Terraform run cannot be resumed",
		Impact:  "The Terraform state must be fixed manually.",
		Fix:     "Run terraform apply again, and import the resources that it reports as already existing.",
	},
	Injections: conformance.Injections{Fixed: maxKillAttempts},
}

var _ = conformance.Assert(ten12, conformance.Chaos, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	env := conformance.Observe(tenants(ctx, r))
	r.By("timing an apply without a fault")
	w := conformance.Observe(env.newcomerWorkspace(ctx, r))
	takes, err := rehearse(ctx, w)
	conformance.Prepare(withPrefix("before the fault", err))
	r.Measure("apply_ms", float64(takes.Milliseconds()))

	for n := 1; n <= maxKillAttempts; n++ {
		r.By("killing the active Vault during an apply")
		// The kill takes a moment, so start it within the first half of the apply.
		interrupted, overlapped, err := interrupt(ctx, r, w, n, time.Duration(r.Rand.Float64()*float64(takes)/2))
		if err != nil {
			return err
		}
		if !overlapped {
			r.Note("the apply finished at %s, before the active pod went down: retrying", trial.Clock(interrupted.ended))
			conformance.Prepare(w.Destroy(ctx))
			continue
		}
		r.Measure("interrupted_apply_ms", float64(interrupted.ended.Sub(interrupted.began).Milliseconds()))

		r.By("running another apply and a plan")
		if err := w.Apply(ctx); err != nil {
			return interrupted.notResumed(err)
		}
		g.Expect(plan(ctx, w)).To(beEmptyPlanAfter(interrupted))
		return nil
	}
	return r.Inconclusive("none of %d applies was still running when the active pod went down (an apply takes %s)", maxKillAttempts, trial.Round(takes))
})

// newcomerWorkspace prepares the workspace of a tenant that does not exist yet. It is destroyed when the run ends.
func (e *Env) newcomerWorkspace(ctx context.Context, r *conformance.Case) (*runner.Workspace, error) {
	t := e.Cluster.Tenant(newcomer)
	if err := e.sweepVault(ctx, r, t); err != nil {
		return nil, err
	}
	w, err := e.workspace(ctx, r, t)
	if err != nil {
		return nil, err
	}
	r.AtEnd(w.Destroy) // slow, because it may have to import what an interrupted apply left
	return w, nil
}

// rehearse provisions and removes the tenant without a fault, and returns how long the apply took.
func rehearse(ctx context.Context, w *runner.Workspace) (time.Duration, error) {
	// The first command also runs init, which must not be timed. This one starts no provider.
	if _, _, err := w.Versions(ctx); err != nil {
		return 0, err
	}
	began := time.Now()
	if err := w.Apply(ctx); err != nil {
		return 0, err
	}
	took := time.Since(began)
	left, err := plan(ctx, w)
	if err != nil {
		return 0, err
	}
	if len(left) > 0 {
		return 0, fmt.Errorf("a plan after an uninterrupted apply would still %s", describeChanges(left))
	}
	return took, w.Destroy(ctx)
}

// apply records a Terraform apply during which the active Vault was to be killed.
type apply struct {
	began, ended time.Time
	err          error
}

// interrupt starts an apply and kills the active Vault after a delay. It reports whether the apply was still running
// when the outage began.
func interrupt(ctx context.Context, r *conformance.Case, w *runner.Workspace, n int, after time.Duration) (apply, bool, error) {
	states, err := r.WaitHealthy(ctx, trial.HealthyTimeout)
	if err != nil {
		return apply{}, false, r.Inconclusive("Vault was not healthy before the fault: %w", err)
	}
	active, err := target.OnlyActive(states)
	if err != nil {
		return apply{}, false, r.ObservationError(err)
	}
	var applying sync.WaitGroup
	defer applying.Wait()
	var interrupted apply
	kill, err := trial.InjectAfter(ctx, r, n, &fault.ProcessKill{Env: r.Faults, Pod: active.Pod.Name}, func(context.Context) error {
		applying.Go(func() {
			interrupted.began = time.Now()
			interrupted.err = w.Apply(ctx)
			interrupted.ended = time.Now()
		})
		return r.Traffic.Flow(ctx, after)
	})
	if err != nil {
		return apply{}, false, err
	}
	defer kill.Report(ctx)
	err = kill.Witness(ctx)
	applying.Wait()
	if err := errors.Join(err, kill.Undo(ctx)); err != nil {
		return interrupted, false, err
	}
	if _, err := r.WaitHealthy(ctx, trial.HealthyTimeout); err != nil {
		return interrupted, false, fmt.Errorf("%s after the active pod was killed: %w", trial.HealthyTimeout, err)
	}
	if err := trial.CaughtUp(ctx, r); err != nil {
		return interrupted, false, r.ObservationError(err)
	}
	return interrupted, interrupted.met(probe.Outage(r.Log.Events(), kill.At(), time.Now())), nil
}

// met reports whether an outage overlapped the apply.
func (a apply) met(outage probe.Window) bool {
	return outage.Failed > 0 && outage.Start.Before(a.ended) && outage.End.After(a.began)
}

func (a apply) String() string {
	result := "without an error"
	if a.err != nil {
		result = fmt.Sprintf("with an error (%v)", a.err)
	}
	return fmt.Sprintf("an apply during which the active pod was killed ended at %s %s", trial.Clock(a.ended), result)
}

// notResumed returns the failure for an error of the next apply.
func (a apply) notResumed(err error) error {
	return fmt.Errorf("%s, and the next apply failed: %w; want the next apply to complete it", a, err)
}

// beEmptyPlanAfter checks the plan that follows an interrupted apply and a complete one.
func beEmptyPlanAfter(interrupted apply) OmegaMatcher {
	return conformance.Matcher(func(changes []runner.Change) error {
		if len(changes) == 0 {
			return nil
		}
		return fmt.Errorf("%s, and after the next apply a plan would still %s; want an empty plan", interrupted, describeChanges(changes))
	})
}

// describeChanges formats changes for a message.
func describeChanges(changes []runner.Change) string {
	var words []string
	for _, c := range changes {
		words = append(words, c.String())
	}
	return strings.Join(words, ", ")
}
