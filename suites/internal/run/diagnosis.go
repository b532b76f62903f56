package run

import (
	"context"
	"log/slog"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/run/diagnose"
)

// eventsTimeout limits how long reading the Kubernetes events may delay a check.
const eventsTimeout = 3 * time.Second

// explainTrial adds the evidence to a trial that has just ended.
func (rec *recorder) explainTrial(f *report.Fault) {
	if rec.vault.target == nil || rec.vault.target.Client == nil || f.InjectedAt.IsZero() {
		return
	}
	events := rec.log.Since(f.InjectedAt)
	if f.FailedRequests != nil {
		f.Failures = new(probe.FirstFailures(events, *f.FailedRequests))
	}
	rec.collectEvents()
	rec.collector.Explain(f, diagnose.Trial{End: time.Now(), Events: events, Redact: rec.results.secrets.evidenceRedactor()})
}

// collectEvents runs after each trial, because events expire and the roles do not allow a watch.
func (rec *recorder) collectEvents() {
	ctx, cancel := context.WithTimeout(context.Background(), eventsTimeout)
	defer cancel()
	list, err := rec.vault.target.Client.CoreV1().Events(rec.vault.target.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		slog.Warn("the evidence of a trial may lack its Kubernetes events", "error", err.Error())
		return
	}
	for _, event := range list.Items {
		rec.collector.AddEvent(event)
	}
}

// explainRun explains each trial again, now that the results are known and the logs of disconnected nodes have arrived.
func (rec *recorder) explainRun(r *report.Report) {
	r.OOMKills = rec.collector.OOMKills(rec.started)
	t := diagnose.Trial{Of: len(r.Faults), Events: rec.log.Since(r.Ended), Redact: rec.results.secrets.evidenceRedactor()}
	for i, f := range r.Faults {
		if f.Diagnosis == nil {
			continue
		}
		t.End = f.Diagnosis.End
		for _, next := range r.Faults { // a check may report several faults at its end
			if !f.RecoveredAt.IsZero() && next.InjectedAt.After(f.RecoveredAt) && next.InjectedAt.Before(t.End) {
				t.End = next.InjectedAt
			}
		}
		during := func(v report.Violation) bool { return v.At.After(f.InjectedAt) && v.At.Before(t.End) }
		violated := func(p report.Promise) bool {
			return p.Name != report.Custody && slices.ContainsFunc(p.Violations, during)
		}
		failed := func(c report.Check) bool { return c.ID == f.Check && c.Status == report.Failed }
		t.Failed = slices.ContainsFunc(r.Promises, violated) || slices.ContainsFunc(r.Checks, failed)
		rec.collector.Explain(&r.Faults[i], t)
	}
}
