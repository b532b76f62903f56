package routing

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/sidecar"
)

// labelErrors is the sidecar's counter of label changes that were refused.
const labelErrors = "vaultproof_label_errors_total"

var act09 = conformance.Check{
	ID: "ACT-09", Area: area, Level: conformance.Must,
	Title:     "a refused label change is counted in a metric",
	NotIn:     conformance.ProfileAny,
	Assertion: "a label change that the API server refuses is counted in a metric that can trigger an alert, not only logged",
	Source:    "hashicorp/vault#10331, devantler-tech/platform PR#1990",
	Observe:   "removal of the patch verb from the pods' Role, a wrong label on a standby, and /metrics of every sidecar before and after",
	Timeout:   trial.HealthyTimeout + 3*time.Minute,
	Needs:     conformance.NeedStandby | conformance.NeedFence,
	Untimed:   conformance.RestrictedRole,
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
	Injections: conformance.Injections{Fixed: 2},
}

var _ = conformance.Assert(act09, conformance.Chaos, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	g.Expect(r.Target.SidecarContainer).NotTo(BeEmpty(),
		r.Skip("the pods of StatefulSet %s have no bootstrap sidecar, and Vault itself has no metric for label errors",
			r.Target.StatefulSet))
	if err := requireActiveLabel(r, r.Traits); err != nil {
		return err
	}
	g.Expect(r.Budget).To(BeNumerically(">", 0), conformance.Because("no budget is set for the alert"))
	states, err := r.WaitHealthy(ctx, trial.HealthyTimeout)
	if err != nil {
		return r.Inconclusive("Vault was not healthy before the fault: %w", err)
	}
	standby := conformance.Observe(trial.Standby(r, states)).Name
	account := conformance.Observe(r.Target.Template(ctx)).Spec.ServiceAccountName

	// A sidecar restarts itself a few seconds after using secrets, and briefly stops listening.
	r.By("reading the counters of the sidecars")
	var before float64
	g.Eventually(func() (err error) {
		before, err = countLabelErrors(ctx, r.Target)
		return r.ObservationError(err)
	}).Within(3 * scrapeTimeout).WithPolling(time.Second).Should(Succeed())

	// A wrong label makes the active pod's sidecar try to correct it.
	r.By("revoking the patch permission and mislabeling standby %s", standby)
	var injections []*trial.Injection
	for i, f := range []fault.Fault{
		&fault.PatchDenied{Env: r.Faults, ServiceAccount: account, Pod: standby},
		&fault.LabelTamper{Env: r.Faults, Pod: standby, Label: trial.ActiveLabel(trial.TraitsOf(ctx, r))},
	} {
		injection, err := trial.Inject(ctx, r, i+1, f)
		if err != nil {
			return err
		}
		defer injection.Report(ctx)
		if err := injection.Witness(ctx); err != nil {
			return err
		}
		injections = append(injections, injection)
	}

	r.By("waiting for the counters to increase")
	started := time.Now()
	counter := labelErrorCounter{target: r.Target, before: before, latest: before}
	budget, cancel := context.WithTimeout(ctx, r.Budget)
	defer cancel()
	result := r.Intercept(budget, func(g Gomega) {
		g.Eventually(counter.read).Within(r.Budget).Should(increaseFrom(before, r.Budget))
		r.Measure("alert_ms", float64(time.Since(started).Milliseconds()))
	})
	r.Measure("label_errors_total", counter.latest-before)
	if conformance.IsFailure(result) && ctx.Err() == nil && r.Target.Reach(ctx) == nil {
		_ = r.Proven(result) // the run may be canceled while the faults are undone and reported
	}

	// The permission comes first, so that the sidecar can correct the label itself.
	r.By("undoing both faults")
	for _, injection := range injections {
		if err := injection.Undo(ctx); err != nil {
			return trial.JoinErrors([]error{result, err})
		}
	}
	return result
})

// labelErrorCounter tracks the sum of all sidecars' counters.
type labelErrorCounter struct {
	target         *target.Target
	before, latest float64
	err            error // of the last failed scrape
}

// read returns the latest sum. An unchanged sum is not evidence once a scrape has failed, because a sidecar that
// restarts resets its counter.
func (c *labelErrorCounter) read(ctx context.Context) (float64, error) {
	if sum, err := countLabelErrors(ctx, c.target); err == nil {
		c.latest = sum
	} else if ctx.Err() == nil {
		c.err = err
	}
	if c.latest == c.before {
		return c.latest, c.err
	}
	return c.latest, nil
}

// increaseFrom succeeds if the counter is greater than before.
func increaseFrom(before float64, within time.Duration) OmegaMatcher {
	return conformance.Matcher(func(after float64) error {
		if after > before {
			return nil
		}
		return fmt.Errorf("%s of all sidecars stayed at %g for %s while the API server refused to change a wrong label; "+
			"it must increase, because a log line does not trigger an alert (hashicorp/vault#10331)",
			labelErrors, before, within)
	})
}

// scrapeTimeout bounds one scrape of one pod.
const scrapeTimeout = 5 * time.Second

// countLabelErrors adds up the sidecars' counters of refused label changes.
func countLabelErrors(ctx context.Context, t *target.Target) (float64, error) {
	pods, err := t.Pods(ctx)
	if err != nil {
		return 0, err
	}
	port, err := t.SidecarPort(ctx)
	if err != nil {
		return 0, err
	}
	sum := 0.0
	for _, p := range pods {
		n, err := scrape(ctx, t, p.Name, port)
		if err != nil {
			return 0, err
		}
		sum += n
	}
	return sum, nil
}

// scrape reads the counter from one sidecar, over verified TLS.
func scrape(ctx context.Context, t *target.Target, pod string, port int) (float64, error) {
	ctx, cancel := context.WithTimeout(ctx, scrapeTimeout)
	defer cancel()
	metrics, err := sidecar.Get(ctx, t, pod, port, "/metrics")
	if err != nil {
		return 0, err
	}
	n, err := total(bytes.NewReader(metrics), labelErrors)
	if err != nil {
		return 0, fmt.Errorf("reading metrics from the sidecar of pod %s: %w", pod, err)
	}
	return n, nil
}

// refusals are the counter's label values for a change that the API server rejected, as opposed to a conflict or a
// connection error.
var refusals = []string{"forbidden", "invalid", "403", "422"}

// total sums the series of a counter that count refusals, given Prometheus text format. A series without labels is
// included. A counter with labels has no series until it is first incremented, so a missing counter is zero.
func total(metrics io.Reader, name string) (float64, error) {
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(metrics)
	if err != nil {
		return 0, fmt.Errorf("parsing: %w", err)
	}
	sum := 0.0
	for _, m := range families[name].GetMetric() {
		refusal := len(m.GetLabel()) == 0
		for _, l := range m.GetLabel() {
			refusal = refusal || slices.Contains(refusals, l.GetValue())
		}
		if refusal {
			sum += m.GetCounter().GetValue() + m.GetUntyped().GetValue()
		}
	}
	return sum, nil
}
