package run

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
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

// withChangeTimes returns the reason of a failure, followed by when and by which manager the objects of its findings were last
// changed. Vault's workload is the default object, so it is included only for a ReadOnly check, together with the start
// of the oldest Vault process, which may precede that change. It omits objects that cannot be read.
func withChangeTimes(ctx context.Context, t *target.Target, concurrency conformance.Concurrency, result report.Check) string {
	var objects, notes []string
	for _, f := range result.Findings {
		if slices.Contains(objects, f.Object) || f.Object == t.Workload() && concurrency != conformance.ReadOnly {
			continue
		}
		objects = append(objects, f.Object)
		if object, err := getObject(ctx, t, f.Object); object != nil && err == nil {
			notes = append(notes, f.Object+" was last changed at "+describeLastChange(object))
		}
	}
	if slices.Contains(objects, t.Workload()) {
		pods, _ := t.Pods(ctx) // the failure is reported without this note
		start := func(p corev1.Pod) time.Time { return podspec.ContainerStart(&p, t.Container) }
		pods = slices.DeleteFunc(pods, func(p corev1.Pod) bool { return start(p).IsZero() })
		if len(pods) > 0 {
			oldest := slices.MinFunc(pods, func(a, b corev1.Pod) int { return start(a).Compare(start(b)) })
			notes = append(notes, oldest.Name+" started at "+start(oldest).UTC().Format(time.RFC3339))
		}
	}
	if len(notes) == 0 {
		return result.Reason
	}
	return result.Reason + " (" + strings.Join(notes, ", ") + ")"
}

// getObject gets the object of a finding, such as "Ingress edge/vault". The default namespace is Vault's. It returns nil for
// an unsupported kind.
func getObject(ctx context.Context, t *target.Target, object string) (metav1.Object, error) {
	kind, name, _ := strings.Cut(object, " ")
	namespace := t.Namespace
	if before, after, both := strings.Cut(name, "/"); both {
		namespace, name = before, after
	}
	get := metav1.GetOptions{}
	switch kind {
	case "Node":
		return t.Client.CoreV1().Nodes().Get(ctx, name, get)
	case "Service":
		return t.Client.CoreV1().Services(namespace).Get(ctx, name, get)
	case "ConfigMap":
		return t.Client.CoreV1().ConfigMaps(namespace).Get(ctx, name, get)
	case "Ingress":
		return t.Client.NetworkingV1().Ingresses(namespace).Get(ctx, name, get)
	case "StatefulSet":
		return t.Client.AppsV1().StatefulSets(namespace).Get(ctx, name, get)
	}
	return nil, nil
}

// describeLastChange reports when and by which field manager an object was last changed, ignoring its status.
func describeLastChange(object metav1.Object) string {
	at, by := object.GetCreationTimestamp().Time, ""
	for _, m := range object.GetManagedFields() {
		if m.Subresource == "" && m.Time != nil && !m.Time.Time.Before(at) {
			at, by = m.Time.Time, " by "+m.Manager
		}
	}
	return at.UTC().Format(time.RFC3339) + by
}
