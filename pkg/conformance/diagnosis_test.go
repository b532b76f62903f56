package conformance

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

	"github.com/vaultproof/vaultproof/deploy/deploytest/testutil"
	"github.com/vaultproof/vaultproof/pkg/leak"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/timeline"
)

// sessionWithTrial returns a session and a fault that was injected a minute ago, with one Kubernetes event.
func sessionWithTrial(t *testing.T) (*session, report.Fault) {
	withCatalogue(t, checksNamed("RES-01")...)
	s, at := newTestSession(t), time.Now().Add(-time.Minute)
	s.started = at.Add(-time.Minute)
	s.target = &target.Target{Client: fake.NewClientset(&corev1.Event{Reason: "Killing", LastTimestamp: metav1.NewTime(at)})}
	return s, report.Fault{ID: "RES-01#1", Check: "RES-01", InjectedAt: at}
}

func TestAFailedTrialIsExplainedWithLateLines(t *testing.T) {
	g := gomega.NewWithT(t)
	s, f := sessionWithTrial(t)
	for _, failure := range []string{
		"HTTP 500 context timeout", "timeout: no response in time", "dial: timeout", "dial: connect: connection refused",
		"HTTP 503 after the trial",
	} {
		s.log.Append(timeline.Event{Kind: timeline.Operation, Detail: failure})
	}
	f.FailedRequests = new(4)
	s.addFault(f)
	g.Expect(s.injected[0].Failures).To(gomega.Equal(&report.Failures{Responses: 1, Timeouts: 2, Connections: 1}))
	g.Expect(s.injected[0].Diagnosis.Summary).To(gomega.BeEmpty())

	(&Case{session: s}).KeepLogLine("vault-0", "vault", f.InjectedAt, []byte("late"))
	s.record(report.Check{ID: "RES-01", Status: report.Failed})
	r := s.report(time.Now())
	s.explainRun(r)
	g.Expect(r.Faults[0].Diagnosis.Summary).To(gomega.HavePrefix("Vault had not recovered"))
	g.Expect(r.Faults[0].Diagnosis.Lines).To(gomega.ConsistOf(gomega.HaveField("Text", "Killing:"), gomega.HaveField("Text", "late")))
}

func TestEvidenceHasNoKeyInAnyEncoding(t *testing.T) {
	for i, known := range []bool{true, false, false} {
		g, random := gomega.NewWithT(t), sha512.Sum512([]byte{byte(i)})
		key := leak.Needle{Name: "key", Value: random[:33], Kind: leak.UnsealKey}
		s, f := sessionWithTrial(t)
		if known {
			s.keepSecret(key)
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
			s.collector.AddLine("vault-0", "unsealer", f.InjectedAt, line)
			n++
		}
		s.explainRun(r)
		testutil.Must(t, report.Write(s.dir, r, nil))
		files := [][]byte{nil}
		for _, f := range r.Faults {
			g.Expect(f.Diagnosis.Omitted).To(gomega.BeZero())
			for _, line := range f.Diagnosis.Lines {
				files[0] = fmt.Appendln(files[0], line.Text)
			}
		}
		for _, name := range []string{report.JSONFile, report.HTMLFile} {
			content, err := os.ReadFile(filepath.Join(s.dir, name))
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
