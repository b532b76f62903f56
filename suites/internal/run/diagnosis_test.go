package run

import (
	"bytes"
	"crypto/sha512"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// runWithTrial returns a run and a fault that was injected a minute ago, with one Kubernetes event.
func runWithTrial(t *testing.T) (*runner, report.Fault) {
	withCatalogue(t, checksNamed("RES-01")...)
	s, at := newTestRun(t), time.Now().Add(-time.Minute)
	s.recorder.started = at.Add(-time.Minute)
	s.vault.target = &target.Target{Client: fake.NewClientset(&corev1.Event{Reason: "Killing", LastTimestamp: metav1.NewTime(at)})}
	return s, report.Fault{ID: "RES-01#1", Check: "RES-01", InjectedAt: at}
}

func TestAFailedTrialIsExplainedWithLateLines(t *testing.T) {
	g := gomega.NewWithT(t)
	s, f := runWithTrial(t)
	for _, failure := range []string{
		"HTTP 500 context timeout", "timeout: no response in time", "dial: timeout", "dial: connect: connection refused",
		"HTTP 503 after the trial",
	} {
		s.recorder.log.Append(timeline.Event{Kind: timeline.Operation, Detail: failure})
	}
	f.FailedRequests = new(4)
	s.checker.addFault(f)
	g.Expect(s.results.injected[0].Failures).To(gomega.Equal(&report.Failures{Responses: 1, Timeouts: 2, Connections: 1}))
	g.Expect(s.results.injected[0].Diagnosis.Summary).To(gomega.BeEmpty())

	s.checker.newCase(conformance.Check{}, nil).KeepLogLine("vault-0", "vault", f.InjectedAt, []byte("late"))
	s.checker.keep(report.Check{ID: "RES-01", Status: report.Failed})
	r := s.reporter.assemble(time.Now())
	s.recorder.explainRun(r)
	g.Expect(r.Faults[0].Diagnosis.Summary).To(gomega.HavePrefix("Vault had not recovered"))
	g.Expect(r.Faults[0].Diagnosis.Lines).To(gomega.ConsistOf(gomega.HaveField("Text", "Killing:"), gomega.HaveField("Text", "late")))
}

func TestEvidenceHasNoKeyInAnyEncoding(t *testing.T) {
	for i, known := range []bool{true, false, false} {
		g, random := gomega.NewWithT(t), sha512.Sum512([]byte{byte(i)})
		key := leak.Needle{Name: "key", Value: random[:33], Kind: leak.UnsealKey}
		s, f := runWithTrial(t)
		if known {
			s.results.secrets.add(key)
		}
		log, err := leak.Plant(key.Value)
		testutil.Must(t, err)
		log = fmt.Appendf(log, "\n%v\n%[1]q\n% [1]x\nchecksum %s\n", key.Value, base64.StdEncoding.EncodeToString(key.Value))
		// Small trials, so that the size limit removes nothing.
		r, n := &report.Report{}, 0
		for line := range bytes.Lines(log) {
			if n%50 == 0 {
				f.InjectedAt = f.InjectedAt.Add(time.Minute)
				f.Diagnosis = &report.Diagnosis{End: f.InjectedAt}
				r.Faults = append(r.Faults, f)
			}
			s.recorder.collector.AddLine("vault-0", "unsealer", f.InjectedAt, line)
			n++
		}
		s.recorder.explainRun(r)
		testutil.Must(t, report.Write(s.recorder.dir, r, nil))
		files := [][]byte{nil}
		for _, f := range r.Faults {
			g.Expect(f.Diagnosis.Omitted).To(gomega.BeZero())
			for _, line := range f.Diagnosis.Lines {
				files[0] = fmt.Appendln(files[0], line.Text)
			}
		}
		for _, name := range []string{report.JSONFile, report.HTMLFile} {
			content, err := os.ReadFile(filepath.Join(s.recorder.dir, name))
			testutil.Must(t, err)
			files = append(files, content)
		}
		scanner, err := leak.New(key)
		testutil.Must(t, err)
		for _, content := range files {
			g.Expect(bytes.Contains(content, []byte("redacted"))).To(gomega.BeTrue())
			for _, found := range scanner.ScanBytes(content) {
				t.Errorf("known: %t: %s: %.80q", known, found, content[found.Offset:])
			}
		}
	}
}

// An unsealer that runs with `set -x` prints its credentials.
func TestReportHasNoCredentialOfAShellTrace(t *testing.T) {
	g := gomega.NewWithT(t)
	const secretID, password = "841771dc-11c9-bbc7-bcac-6a3945a69cd9", "hunter2"
	s, f := runWithTrial(t)
	lines := []string{
		"+ vault write auth/approle/login secret_id=" + secretID,
		"+ vault login -method=userpass password=" + password,
		"+ export DB_PASSWORD='" + password + "'",
		"+ psql postgres://vault:" + password + "@db/vault",
		"+ test -n " + secretID,
	}
	for _, line := range lines {
		s.recorder.collector.AddLine("vault-0", "unsealer", f.InjectedAt, []byte(line))
	}
	f.Diagnosis = &report.Diagnosis{End: f.InjectedAt}
	check := s.checker.newCase(conformance.Check{ID: "REH-01"}, nil)
	check.Warn("the log contains: %s", lines[0])
	check.Remark("the log contains: %s", lines[1])
	check.Note("the log contains: %s", lines[2])
	s.checker.keep(resultOfCase(check, fmt.Errorf("the log ends with %q", lines[3]), time.Second))
	r := s.reporter.assemble(time.Now())
	r.Faults = []report.Fault{f}
	s.recorder.explainRun(r)
	g.Expect(r.Faults[0].Diagnosis.Lines).To(gomega.HaveLen(len(lines)))
	report.Judge(r, nil)

	var console bytes.Buffer
	testutil.Must(t, report.Write(s.recorder.dir, r, s.recorder.log.Events()))
	testutil.Must(t, report.VerboseSummary(&console, r))
	outputs := map[string]string{"the console": console.String(), "the timeline": fmt.Sprint(s.recorder.log.Events())}
	for _, name := range []string{report.JSONFile, report.HTMLFile, report.JUnitFile, report.MarkdownFile} {
		content, err := os.ReadFile(filepath.Join(s.recorder.dir, name))
		testutil.Must(t, err)
		outputs[name] = string(content)
	}
	for name, output := range outputs {
		g.Expect(output).NotTo(gomega.ContainSubstring(secretID), name)
		g.Expect(output).NotTo(gomega.ContainSubstring(password), name)
	}
	g.Expect(outputs[report.JSONFile]).To(gomega.ContainSubstring("+ psql postgres://vault:(redacted)@db/vault"))
}
