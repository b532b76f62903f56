package vaulttest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/onsi/ginkgo/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/measure"
)

// logLimit is how much of a container's log the evidence has, in bytes.
const logLimit = 1 << 20

// saveEvidence stops the prober, saves its record, and completes the results. It returns the error of the measurement
// with the violated promises, which are usually its cause, and the path of the page.
func (v *Vault) saveEvidence(
	ctx context.Context, t T, m *measurement, prober *measure.Load, results map[string]Result, err error,
) error {
	t.Helper()
	seen, stopErr := prober.Stop(ctx)
	err = errors.Join(err, stopErr)
	for name, r := range results {
		r.Promises = seen.Promises
		results[name] = r
	}
	evidence, saveErr := prober.Save(ctx, v.describeTest(ctx, t, m, results, err))
	page := attach(t, results, evidence, saveErr)
	if len(seen.Lost) > 0 {
		t.Errorf("Vault lost acknowledged writes: %s%s", seen, reportLine(page))
	}
	if err != nil {
		return fmt.Errorf("%w%s%s", err, violationLines(seen.Promises), reportLine(page))
	}
	return nil
}

// saveTenantEvidence is saveEvidence for a measurement without the prober. Its timeline has the applications' calls.
func (v *Vault) saveTenantEvidence(
	ctx context.Context, t T, m *measurement, i measure.Injection, results map[string]Result, err error,
) error {
	t.Helper()
	var calls []timeline.Event
	for name, a := range m.apps {
		for _, call := range a.events(false) {
			call.Value = name
			calls = append(calls, call)
		}
	}
	evidence, saveErr := v.faults.Save(v.describeTest(ctx, t, m, results, err), i, calls)
	page := attach(t, results, evidence, saveErr)
	if err != nil {
		return fmt.Errorf("%w%s", err, reportLine(page))
	}
	return nil
}

// describeTest includes the applications' logs only if the measurement can redact their secrets. It cannot in a
// namespace that the test did not create, so it also removes the logs of the restarts there from the results.
func (v *Vault) describeTest(ctx context.Context, t T, m *measurement, results map[string]Result, err error) measure.Test {
	test := measure.Test{Name: cmp.Or(nameOf(t), ginkgo.CurrentSpecReport().FullText()), Err: err, Logs: map[string]string{}}
	for _, name := range slices.Sorted(maps.Keys(results)) {
		if !results[name].noApp {
			test.Notes = append(test.Notes, strings.TrimPrefix(name+": "+results[name].summary(), ": "))
		}
	}
	if m.redact == nil {
		return test
	}
	namespaces := sets.New[string]()
	for name, s := range m.subjects {
		if !slices.ContainsFunc(s.tenants, func(t Tenant) bool { return !t.ownsNamespace() }) {
			namespaces.Insert(slices.Collect(maps.Keys(s.accounts()))...)
			continue
		}
		for i := range results[name].Restarts {
			results[name].Restarts[i].Log = "(omitted, because the test did not create the namespace)"
		}
	}
	for namespace := range namespaces {
		for name, log := range logsIn(ctx, v.Target.Client, namespace) {
			test.Logs[name] = m.redact(log)
		}
	}
	return test
}

// logsIn returns the end of each container's log, or why it is missing.
func logsIn(ctx context.Context, client kubernetes.Interface, namespace string) map[string]string {
	pods, err := client.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return map[string]string{namespace: err.Error()}
	}
	logs := map[string]string{}
	for _, pod := range pods.Items {
		for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
			options := &corev1.PodLogOptions{Container: c.Name, Timestamps: true, TailLines: new(int64(2000))}
			log, err := kube.ReadLog(ctx, client, namespace, pod.Name, options, logLimit)
			if err != nil {
				log = err.Error()
			}
			logs[namespace+"/"+pod.Name+"/"+c.Name] = log
		}
	}
	return logs
}

// attach adds saved evidence to the results, and returns its page, which fails if t does. Evidence that cannot be
// saved changes no result.
func attach(t T, results map[string]Result, evidence *measure.Evidence, saveErr error) (page string) {
	t.Helper()
	warnIfIncomplete(t, saveErr)
	if evidence == nil {
		return ""
	}
	for name, r := range results {
		r.Report, r.evidence = evidence.Page(), evidence
		results[name] = r
	}
	openEvidence.Store(evidence, nil)
	t.Cleanup(func() {
		openEvidence.Delete(evidence)
		if test, ok := t.(interface{ Failed() bool }); ok && test.Failed() {
			// The page omits the failure's message, because an assertion may quote an application's secret.
			warnIfIncomplete(t, evidence.Fail(cmp.Or(nameOf(t), ginkgo.CurrentSpecReport().FullText(), "the test")+" failed"))
		}
	})
	return evidence.Page()
}

// openEvidence is the set of the *measure.Evidence whose tests have not ended.
var openEvidence sync.Map

// The specs that follow a BeforeAll or a BeforeSuite share its evidence, and its cleanup does not see their results.
var _ = ginkgo.ReportAfterEach(func(spec ginkgo.SpecReport) {
	for evidence := range openEvidence.Range {
		if spec.Failed() {
			warnIfIncomplete(ginkgo.GinkgoT(), evidence.(*measure.Evidence).Fail(spec.FullText()+" failed"))
		}
	}
})

func warnIfIncomplete(t T, err error) {
	if err != nil {
		t.Logf("the evidence is incomplete: %v", err)
	}
}

func violationLines(promises []report.Promise) (text string) {
	for _, p := range promises {
		if len(p.Violations) > 0 {
			text += fmt.Sprintf("\n  %s %s", p.Name, p)
		}
	}
	return text
}

func reportLine(page string) string {
	if page == "" {
		return ""
	}
	return "\n  report: " + page
}

// addFinding adds a finding of Verify to the result's page, which otherwise evaluates only Vault.
func (r Result) addFinding(t T, f Finding) {
	if r.evidence == nil {
		return
	}
	add := r.evidence.AddFailure
	if f.Problem == SecretLogged {
		add = r.evidence.AddLeak
	}
	// After a name such as "logtoken", a colon would make the problem look like a credential.
	problem := fmt.Sprintf("%s, %s; usual cause: %s", cmp.Or(f.Request, f.App), f.Problem, f.Cause)
	f.Result.Report = "" // this is that page
	warnIfIncomplete(t, add(problem, f.Fix, f.String()))
}
