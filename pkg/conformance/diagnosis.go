package conformance

import (
	"context"
	"log/slog"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/internal/diagnose"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// eventsTimeout limits how long reading the Kubernetes events may delay a check.
const eventsTimeout = 3 * time.Second

// KeepLogLine adds a line of a container's log to the evidence of the trials. The run redacts it.
func (r *Case) KeepLogLine(pod, container string, at time.Time, line []byte) {
	if r.session != nil && at.After(r.session.started) {
		r.session.collector.AddLine(pod, container, at, line)
	}
}

// KeepExits adds the exits of a pod's containers to the evidence of the trials.
func (r *Case) KeepExits(pod *corev1.Pod) {
	if r.session != nil {
		r.session.collector.AddPod(pod, r.Target.Selector.Matches(labels.Set(pod.Labels)))
	}
}

// explainTrial adds the evidence to a trial that has just ended.
func (s *session) explainTrial(f *report.Fault) {
	if s.target == nil || s.target.Client == nil || f.InjectedAt.IsZero() {
		return
	}
	events := s.log.Since(f.InjectedAt)
	if f.FailedRequests != nil {
		f.Failures = new(probe.FirstFailures(events, *f.FailedRequests))
	}
	s.collectEvents()
	s.collector.Explain(f, diagnose.Trial{End: time.Now(), Events: events, Redact: s.evidenceRedactor()})
}

// collectEvents runs after each trial, because events expire and the roles do not allow a watch.
func (s *session) collectEvents() {
	ctx, cancel := context.WithTimeout(context.Background(), eventsTimeout)
	defer cancel()
	list, err := s.target.Client.CoreV1().Events(s.target.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		slog.Warn("the evidence of a trial may lack its Kubernetes events", "error", err.Error())
		return
	}
	for _, event := range list.Items {
		s.collector.AddEvent(event)
	}
}

// explainRun explains each trial again, now that the results are known and the logs of disconnected nodes have arrived.
func (s *session) explainRun(r *report.Report) {
	r.OOMKills = s.collector.OOMKills(s.started)
	t := diagnose.Trial{Of: len(r.Faults), Events: s.log.Since(r.Ended), Redact: s.evidenceRedactor()}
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
		s.collector.Explain(&r.Faults[i], t)
	}
}

func (s *session) evidenceRedactor() diagnose.Redactor {
	scanner, err := s.secrets.scanner()
	redactor := leak.Redactor{Known: scanner}
	return func(text string) (string, bool) {
		if err != nil {
			return "", false
		}
		clean := redactor.Redact([]byte(text))
		return string(clean), len(scanner.ScanBytes(clean)) == 0
	}
}
