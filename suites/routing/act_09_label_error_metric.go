package routing

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/onsi/ginkgo/v2"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

// labelErrors is the sidecar's counter of label changes that were refused.
const labelErrors = "vaultproof_label_errors_total"

var act09 = conformance.Check{
	ID: "ACT-09", Area: area, Level: conformance.Must,
	Assertion: "a label change that the API server refuses is counted in a metric that can trigger an alert, not only logged",
	Source:    "hashicorp/vault#10331, devantler-tech/platform PR#1990",
	Observe:   "removal of the patch verb from the pods' Role, a wrong label on a standby, and /metrics of every sidecar before and after",
	Timeout:   trial.WholeTimeout + 3*time.Minute,
	Needs:     conformance.NeedStandby | conformance.NeedFence,
	Breaks:    "removes the pods' permission to patch their labels, and mislabels a standby",
	Uses:      conformance.PrivilegedPods,
	Duration:  8 * time.Second,
	// Measured from the wrong label until the counter of refused changes increases, which takes a few passes
	// of the label fence.
	Budget: conformance.Budget{P95: 15 * time.Second},
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskSafeguard,
		Problem: "Refused label changes are not counted",
		Impact:  "No alert fires when Vault loses the permission to label its pods.",
		Fix:     "Export the sidecar's label error counter and alert on it; the rule is in deploy/monitoring.",
	},
}

var _ = conformance.It(act09, conformance.Chaos, func(ctx ginkgo.SpecContext, r *conformance.Case) error {
	if r.Target.SidecarContainer == "" {
		return r.Skip("the pods of StatefulSet %s have no bootstrap sidecar, and Vault itself has no metric for label errors", r.Target.StatefulSet)
	}
	standby, err := randomStandby(ctx, r)
	if err != nil {
		return err
	}
	template, err := r.Target.Template(ctx)
	if err != nil {
		return r.ObservationError(err)
	}
	before, err := firstCount(ctx, r.Target)
	if err != nil {
		return r.ObservationError(err)
	}
	denied := &fault.PatchDenied{Env: r.Faults, ServiceAccount: template.Spec.ServiceAccountName, Pod: standby}
	cut, err := strike(ctx, r, 1, denied)
	if err != nil {
		return err
	}
	defer cut.Report(ctx)
	// A wrong label makes the active pod's sidecar try to correct it.
	tamper := &fault.LabelTamper{Env: r.Faults, Pod: standby, Label: trial.ActiveLabel(trial.TraitsOf(ctx, r))}
	wrong, err := strike(ctx, r, 2, tamper)
	if err != nil {
		return err
	}
	defer wrong.Report(ctx)
	started := time.Now()
	after, verdict := awaitLabelErrors(ctx, r, before)
	if verdict == nil {
		r.Measure("alert_ms", float64(time.Since(started).Milliseconds()))
	}
	r.Measure("label_errors_total", after-before)
	// Restore the permission first, so that the sidecar can correct the label itself.
	for _, b := range []*trial.Injection{cut, wrong} {
		if err := b.Undo(ctx); err != nil {
			return err
		}
	}
	return verdict
})

// strike injects a fault and waits for its witness.
func strike(ctx context.Context, r *conformance.Case, n int, f fault.Fault) (*trial.Injection, error) {
	b, err := trial.Inject(ctx, r, n, f)
	if err != nil {
		return nil, err
	}
	if err := b.Witness(ctx); err != nil {
		b.Report(ctx)
		return nil, err
	}
	return b, nil
}

// randomStandby waits until Vault is healthy and picks one of its standbys.
func randomStandby(ctx context.Context, r *conformance.Case) (string, error) {
	states, err := trial.WaitHealthy(ctx, r.Target)
	if err != nil {
		return "", r.Inconclusive("Vault was not healthy before the fault: %w", err)
	}
	standby, err := trial.Standby(r, states)
	return standby.Name, err
}

// firstCount reads the counters before the fault. It retries because a sidecar restarts itself a few seconds after
// using secrets, and briefly stops listening.
func firstCount(ctx context.Context, t *target.Target) (float64, error) {
	ctx, cancel := context.WithTimeout(ctx, 3*scrapeTimeout)
	defer cancel()
	var n float64
	err := errors.New("no sidecar has been queried yet")
	_ = wait.PollUntilContextCancel(ctx, time.Second, true, func(ctx context.Context) (bool, error) {
		n, err = countLabelErrors(ctx, t)
		return err == nil, nil // the last error is more useful than the timeout
	})
	return n, err
}

// awaitLabelErrors waits until the sum of all sidecars' counters has increased.
func awaitLabelErrors(ctx context.Context, r *conformance.Case, before float64) (float64, error) {
	if r.Budget <= 0 {
		return before, errors.New("no budget is set for the alert")
	}
	growth, cancel := context.WithTimeout(ctx, r.Budget)
	defer cancel()
	after := before
	var last error
	_ = wait.PollUntilContextCancel(growth, 500*time.Millisecond, true, func(ctx context.Context) (bool, error) {
		now, err := countLabelErrors(ctx, r.Target)
		if err != nil {
			if ctx.Err() == nil {
				last = err
			}
			return false, nil // retry until the deadline
		}
		after = now
		return after > before, nil
	})
	if after == before && last != nil {
		return after, r.ObservationError(last)
	}
	return after, grew(before, after, r.Budget)
}

// grew returns an error unless the counter increased.
func grew(before, after float64, within time.Duration) error {
	if after > before {
		return nil
	}
	return fmt.Errorf("%s of all sidecars stayed at %g for %s while the API server refused to change a wrong label; it must increase, because a log line does not trigger an alert (hashicorp/vault#10331)",
		labelErrors, before, within)
}
