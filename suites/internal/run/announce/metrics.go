package announce

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/push"
	"github.com/prometheus/common/expfmt"

	"github.com/vaultproof/vaultproof/pkg/base/atomicfile"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// jobOf returns the name of a job, or else the profile. The profile of a gate has its versions, so it names no series.
func jobOf(r *report.Report) string {
	switch {
	case r.Drill != nil:
		return "drill"
	case r.Upgrade != nil:
		return "gate"
	}
	return r.Profile
}

// target returns the labels that distinguish the metrics of one Vault and job from the others.
func target(r *report.Report) prometheus.Labels {
	return prometheus.Labels{"cluster": r.Target.Cluster, "namespace": r.Target.Namespace, "profile": jobOf(r)}
}

// verdicts lists all possible verdicts of a run.
var verdicts = []report.Verdict{report.Certified, report.VerdictPassed, report.NotCertified, report.VerdictInconclusive, report.Infrastructure}

// categoryResults lists all possible results of a category.
var categoryResults = []report.CategoryStatus{report.CategoryPassed, report.CategoryFailed, report.CategoryInconclusive, report.CategoryNotChecked}

// metrics returns a report's metrics, each with the common labels.
func metrics(r *report.Report, common prometheus.Labels) *prometheus.Registry {
	registry := prometheus.NewRegistry()
	gauge := func(name, help string, labels ...string) *prometheus.GaugeVec {
		g := prometheus.NewGaugeVec(prometheus.GaugeOpts{Namespace: "vaultproof", Name: name, Help: help, ConstLabels: common}, labels)
		registry.MustRegister(g)
		return g
	}
	verdict := gauge("verdict", "1 for the verdict of the last run, 0 for the others.", "verdict")
	for _, v := range verdicts {
		verdict.WithLabelValues(string(v)).Set(0)
	}
	verdict.WithLabelValues(string(r.Verdict)).Set(1)
	category := gauge("category_result", "1 for the result of each category in the last run, 0 for the others.", "category", "result")
	for _, c := range r.CategoryResults() {
		for _, result := range categoryResults {
			category.WithLabelValues(string(c.Category), string(result)).Set(0)
		}
		category.WithLabelValues(string(c.Category), string(c.Result)).Set(1)
	}
	gauge("run_end_timestamp_seconds", "Time at which the last run ended, in seconds since the Unix epoch.").
		WithLabelValues().Set(float64(r.Ended.UnixMilli()) / 1000)
	gauge("run_duration_seconds", "Duration of the last run in seconds.").WithLabelValues().Set(r.Ended.Sub(r.Started).Seconds())
	gauge("info", "Run ID and versions tested in the last run.", "run", "vault_version", "kubernetes_version").
		WithLabelValues(r.RunID, r.Target.VaultVersion, r.Target.KubernetesVersion).Set(1)

	checks := gauge("checks", "Number of checks in the last run by status.", "status")
	for _, status := range []report.Status{report.Passed, report.Failed, report.Skipped, report.Inconclusive} {
		checks.WithLabelValues(string(status)).Set(0)
	}
	failed := gauge("check_failed", "1 for each check that failed in the last run.", "check", "level")
	warnings := gauge("check_warnings", "Number of warnings of each check that had any in the last run.", "check")
	coverage := gauge("check_coverage_ratio", "Fraction of a collection that a check examined in the last run, if it sampled.", "check", "of")
	expiry := gauge("expiry_timestamp_seconds", "Earliest end date of each kind of item, in seconds since the Unix epoch.", "kind")
	for kind, at := range earliestExpiries(r) {
		expiry.WithLabelValues(kind).Set(float64(at.Unix()))
	}
	for _, c := range r.Checks {
		if len(c.Warnings) > 0 {
			warnings.WithLabelValues(c.ID).Set(float64(len(c.Warnings)))
		}
		for _, part := range c.Coverage {
			coverage.WithLabelValues(c.ID, part.What).Set(float64(part.Checked) / float64(part.Total))
		}
		checks.WithLabelValues(string(c.Status)).Inc()
		if c.Status == report.Failed {
			failed.WithLabelValues(c.ID, c.Level).Set(1)
		}
	}
	outage := gauge("outage_seconds", "Client-visible downtime after a fault in seconds, across its trials.", "check", "fault", "quantile")
	lost := 0
	for _, trials := range report.TrialsOf(r.Faults) {
		longest := 0.0
		for _, f := range trials.Faults {
			lost += f.AckedWritesLost
			longest = max(longest, f.OutageMS)
		}
		var took []float64
		for _, f := range trials.ByRole()[0].Faults {
			if f.Unjudged == "" { // otherwise the trial measured the test machine
				took = append(took, f.OutageMS)
			}
		}
		quantiles := map[string]float64{"1": longest}
		if spread := report.SpreadOf(took); spread.N > 0 {
			quantiles["0.5"], quantiles["0.95"] = spread.Median, spread.P95
		}
		for quantile, ms := range quantiles {
			outage.WithLabelValues(trials.Check, trials.Kind, quantile).Set(ms / 1000)
		}
	}
	gauge("acknowledged_writes_lost", "Number of acknowledged writes that Vault lost in the last run.").WithLabelValues().Set(float64(lost))
	if r.Drill != nil && !r.Drill.Taken.IsZero() {
		gauge("backup_age_seconds", "Age of the backup in seconds when the last drill started.").WithLabelValues().Set(r.Drill.AgeMS / 1000)
	}
	if r.Drill != nil && r.Drill.RecoveryMS > 0 {
		gauge("recovery_seconds", "Time in seconds from empty pods until the last drill's copy served requests.").
			WithLabelValues().Set(r.Drill.RecoveryMS / 1000)
	}
	return registry
}

// earliestExpiries has one date for each kind, because names would make an unbounded number of series.
func earliestExpiries(r *report.Report) map[string]time.Time {
	earliest := map[string]time.Time{}
	for _, c := range r.Checks {
		for _, e := range c.Expiries {
			if at, ok := earliest[e.Kind]; !e.At.IsZero() && (!ok || e.At.Before(at)) {
				earliest[e.Kind] = e.At
			}
		}
	}
	return earliest
}

// writeMetrics writes the metrics to a file, in the text format.
func writeMetrics(path string, r *report.Report) error {
	families, err := metrics(r, target(r)).Gather()
	if err != nil {
		return fmt.Errorf("gathering the metrics: %w", err)
	}
	return atomicfile.Publish(path, func(w io.Writer) error {
		for _, family := range families {
			if _, err := expfmt.MetricFamilyToText(w, family); err != nil {
				return err
			}
		}
		return nil
	})
}

// pushMetrics replaces the metrics of the previous run for the same Vault and job.
func pushMetrics(ctx context.Context, address string, r *report.Report) error {
	// The labels form the Pushgateway's grouping key.
	pusher := push.New(address, "vaultproof").Gatherer(metrics(r, nil)).Client(client)
	for name, value := range target(r) {
		pusher.Grouping(name, value)
	}
	return pusher.PushContext(ctx)
}
