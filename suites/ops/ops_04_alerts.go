package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/alert"
)

var ops04 = conformance.Check{
	ID: "OPS-04", Area: area, Level: conformance.Must, Needs: conformance.NeedBootstrap,
	Title:     "the shipped alert rules fire on the pods' metrics",
	NotIn:     conformance.ProfileAny,
	Assertion: "alerts fire for a sealed pod, no leader, two leaders, incorrect labels, a failing audit device, quorum at risk, an expiring certificate or token, and a disk that is filling up",
	Source:    "deploy/monitoring/rules.yaml; vault#11949 (sys/health still reports healthy); vault#10331 (label PATCH is refused indefinitely)",
	Observe: "evaluates every rule with the Prometheus engine, on two synthetic series (one that must fire and one that must not) and on the metrics that the pods exported during the run; " +
		"a seal or leader condition that the run's independent probe observed for longer than the rule's `for` duration must fire the alert, and nothing else may; " +
		"if no condition lasted that long, seals a pod and holds it sealed",
	Timeout:       15 * time.Minute,
	Last:          true,
	InjectsFaults: true,
	Untimed:       conformance.HeldPod,
	Breaks:        "seals a pod, unless another fault has already triggered an alert",
	Duration:      8 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskSafeguard,
		Problem: "An expected alert does not fire",
		Impact:  "Clients notice an outage before operators do.",
		Fix:     "Install the alert rules from deploy/monitoring, and check that every metric they use is scraped.",
	},
	Injections: conformance.Injections{Fixed: 1},
}

const (
	// alertLatency is the delay allowed in addition to a rule's "for" duration: two scrapes, one evaluation, and the
	// clock skew between the probe and the recorder.
	alertLatency = 4 * alert.Every
	// baselineDuration is how long metrics are recorded before the check injects a fault, so that it shows as a change.
	baselineDuration = 3 * alert.Every
	// recent is the maximum age of the last scrape of an active recording.
	recent = 3 * alert.Every
)

var _ = conformance.Assert(ops04, conformance.Chaos, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("evaluating the alert rules on synthetic series")
	rules := conformance.Observe(alert.Stock())
	g.Expect(rules).To(passSyntheticCases(ctx))
	if r.Target.SidecarContainer == "" {
		return r.Skip("the alert rules pass on synthetic series, but %s", noMetrics(r))
	}
	stop := conformance.Observe(keepRecording(ctx, r, rules))
	defer stop(ctx)
	conditions := observed(r.Log.Events())
	if !slices.ContainsFunc(conditions, func(c condition) bool { return c.requiresAlert(rules) }) {
		r.By("holding the active pod sealed")
		own, err := sealForAlerts(ctx, r, rules)
		if err != nil {
			return err
		}
		conditions = append(observed(r.Log.Events()), own)
	}
	r.By("evaluating the alert rules on the recorded metrics")
	recording := conformance.Observe(alert.Load(recordingOf(r), r.Target.Namespace))
	fired := conformance.Observe(alert.Replay(ctx, rules, recording.Series, alert.Span{From: recording.From, To: recording.To, Every: alert.Every}))
	r.Measure("rules_total", float64(len(rules)))
	r.Measure("alerts_fired_total", float64(len(fired)))
	r.Note("alerts that fired in this run: %s", cmp.Or(strings.Join(namesOf(fired), ", "), "none"))
	return expectAll(ctx, r,
		func(g Gomega) { g.Expect(recording).To(haveMetricsFor(rules)) },
		func(g Gomega) { g.Expect(fired).To(coverLastingConditions(conditions, rules)) },
		func(g Gomega) { g.Expect(fired).To(includeNoFalseAlarm(conditions, watched(r.Log.Events()))) },
		func(g Gomega) { g.Expect(fired).To(includeNoStandingAlert()) })
})

// passSyntheticCases runs the cases that are shipped with the rules.
func passSyntheticCases(ctx context.Context) OmegaMatcher {
	return conformance.Matcher(func(rules alert.Rules) error {
		cases, err := alert.StockCases()
		if err != nil {
			return err
		}
		return alert.Prove(ctx, rules, cases)
	})
}

// noMetrics explains why the alert rules cannot be evaluated on the target.
func noMetrics(r *conformance.Case) string {
	return fmt.Sprintf("the pods of StatefulSet %s have no sidecar that exports the metrics used by the alert rules", r.Target.StatefulSet)
}

func recordingOf(r *conformance.Case) string { return filepath.Join(r.Dir, alert.File) }

// keepRecording starts a metrics recorder unless the run already has one. stop ends only a recorder started here.
func keepRecording(ctx context.Context, r *conformance.Case, rules alert.Rules) (stop func(context.Context), err error) {
	if going, err := alert.Load(recordingOf(r), r.Target.Namespace); err == nil && time.Since(going.To) < recent {
		return func(context.Context) {}, nil
	}
	recorder, err := alert.Start(ctx, r.Target, rules, recordingOf(r))
	if err != nil {
		return nil, fmt.Errorf("recording metrics: %w", err)
	}
	stopped := false
	end := func(ctx context.Context) error {
		if stopped {
			return nil
		}
		stopped = true
		return recorder.Stop(ctx)
	}
	r.DeferCleanup(end)
	if err := r.Traffic.Flow(ctx, baselineDuration); err != nil {
		return nil, err
	}
	return func(ctx context.Context) {
		if err := end(ctx); err != nil {
			r.Note("cannot stop the metrics recorder cleanly: %v", err)
		}
	}, nil
}

// sealForAlerts holds the active pod sealed long enough for an alert to fire.
func sealForAlerts(ctx context.Context, r *conformance.Case, rules alert.Rules) (condition, error) {
	if _, err := r.WaitHealthy(ctx, trial.HealthyTimeout); err != nil {
		return condition{}, r.Inconclusive("cannot seal a pod because Vault is not healthy: %w", err)
	}
	active, err := r.Target.Active(ctx)
	if err != nil {
		return condition{}, r.ObservationError(err)
	}
	pod := active.Pod.Name
	injection, err := trial.Inject(ctx, r, 1, &fault.HeldSeal{Env: r.Faults, Pod: pod, Seal: func(ctx context.Context) error {
		return r.Target.WithRoot(ctx, func(ctx context.Context, root *api.Client) error { return root.Sys().SealWithContext(ctx) })
	}})
	if errors.Is(err, target.ErrNoPrivilege) {
		return condition{}, r.Inconclusive("no condition in this run lasted long enough to trigger an alert, and no available token has permission to seal Vault: %w", err)
	}
	if err != nil {
		return condition{}, err
	}
	defer injection.Report(ctx)
	if err := injection.Witness(ctx); err != nil {
		return condition{}, err
	}
	own := condition{what: "pod " + pod + " was held sealed", alerts: sealAlerts, pod: pod, from: time.Now()}
	hold := own.waits(rules) + alertLatency + alert.Every
	if err := r.Traffic.Flow(ctx, hold); err != nil {
		return own, r.ObservationError(err)
	}
	own.to = time.Now()
	if err := injection.Undo(ctx); err != nil {
		return own, err
	}
	if _, err := r.WaitHealthy(ctx, trial.HealthyTimeout); err != nil {
		return own, provenIfReachable(ctx, r, fmt.Errorf("Vault did not recover within %s after the hold on pod %s was released: %w", trial.HealthyTimeout, pod, err))
	}
	return own, nil
}

// haveMetricsFor verifies that every rule uses metrics that were exported.
func haveMetricsFor(rules alert.Rules) OmegaMatcher {
	return conformance.Matcher(func(recording *alert.Recording) error {
		blind := recording.Blind(rules)
		if len(blind) == 0 {
			return nil
		}
		var words []string
		for _, name := range slices.Sorted(maps.Keys(blind)) {
			words = append(words, fmt.Sprintf("%s (%s)", name, blind[name]))
		}
		why := ""
		for pod, refused := range recording.Refused {
			why = fmt.Sprintf("; cannot read Vault's metrics from pod %s: %s", pod, refused)
		}
		return fmt.Errorf("these alerts can never fire because no pod exported their metric between %s and %s: %s%s; export every metric used in deploy/monitoring/rules.yaml",
			trial.Clock(recording.From), trial.Clock(recording.To), strings.Join(words, ", "), why)
	})
}

// standing lists the alerts that no injected fault triggers, so they indicate a real problem with the target.
var standing = []string{"VaultCertificateExpiring", "VaultTokenExpiring", "VaultDiskFilling", "VaultMemoryFilling"}

func includeNoStandingAlert() OmegaMatcher {
	return conformance.Matcher(func(fired []alert.Firing) error {
		for _, f := range fired {
			if slices.Contains(standing, f.Alert) {
				return fmt.Errorf("alert %s fired at %s for %s and was not caused by a fault in this run: a certificate or token is about to expire, or a disk is filling up", f.Alert, trial.Clock(f.At), subjectOf(f))
			}
		}
		return nil
	})
}

func subjectOf(f alert.Firing) string {
	subject := f.Labels["namespace"]
	if pod := f.Labels["pod"]; pod != "" {
		subject = "pod " + pod
	}
	if token := f.Labels["token"]; token != "" {
		subject += ", token " + token
	}
	return subject
}

func namesOf(fired []alert.Firing) []string {
	var names []string
	for _, f := range fired {
		names = append(names, f.Alert)
	}
	slices.Sort(names)
	return slices.Compact(names)
}
