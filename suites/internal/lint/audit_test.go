package lint

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	. "github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/suites/internal/chartfix"
	runner "github.com/vaultproof/vaultproof/suites/internal/run"
)

// difference is an intended difference between lint and the audit, for one cause of a check.
type difference struct{ check, cause, inLint, inAudit, reason string }

var intendedDifferences = []difference{
	{"OPS-23", "object-missing", "", "error", "an object that manifests lack may be created elsewhere, but a cluster has them all"},
	{"OPS-19", "other", "", "error", "it reports the same missing Secret"},
	{"OPS-36", "no-backup", "", "error", "a backup may be defined in other manifests"},
	{"ISO-01", "node-pool-not-tainted", "error", "", "the pods run on tainted nodes, so admission may add the toleration"},
	{"ISO-03", "", "warning", "error", requiredByAudit},
	{"TLS-12", "", "warning", "error", requiredByAudit},
}

const requiredByAudit = "the profile requires this SHOULD check, and a scheduled audit that fails must not begin to pass"

// TestAuditReportsWhatLintReports compares the causes, their objects and their severities in both directions.
func TestAuditReportsWhatLintReports(t *testing.T) {
	testprogram.Integration(t)
	required, err := runner.Selected(conformance.Options{Profile: "audit"})
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	used, compared := map[difference]bool{}, 0
	for _, d := range defects {
		t.Run(d.check, func(t *testing.T) {
			compared++
			synctest.Test(t, func(t *testing.T) {
				text := edited(t, d.edits...)
				linted := run(t, text, Options{})
				inLint, inAudit := lintSeverities(linted), auditSeverities(required, auditOf(t, liveVault(t, text), linted.Checks))
				NewWithT(t).Expect(inLint).To(HaveKey(HaveField("Check", d.check)))
				for _, all := range []severities{inLint, inAudit} {
					for key := range all {
						if inLint[key] == inAudit[key] {
							continue
						}
						i := slices.IndexFunc(intendedDifferences, func(d difference) bool {
							return d.check == key.Check && strings.HasPrefix(key.Cause, d.cause) &&
								d.inLint == inLint[key] && d.inAudit == inAudit[key]
						})
						if i < 0 {
							t.Errorf("%+v: %q in lint, but %q in the audit", key, inLint[key], inAudit[key])
							continue
						}
						used[intendedDifferences[i]] = true
					}
				}
			})
		})
	}
	for _, d := range intendedDifferences {
		if !used[d] && compared == len(defects) { // -run may select fewer
			t.Errorf("no defect shows the difference %+v", d)
		}
	}
}

func TestAuditSuggestsTheValuesOfLint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewWithT(t)
		text := asChart(t, withoutTLS(), withSidecar("a", "args: [hunter2], "), []string{"AlwaysAllow", "IfHealthyBudget"})
		linted, vault := run(t, text, Options{}), liveVault(t, text)
		audit := &report.Report{Checks: auditOf(t, vault, linted.Checks)}
		values, objects, err := chartfix.ForAudit(t.Context(), vault, audit)
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(values).To(MatchRegexp(`(?s)tlsDisable: false.*args: <UNCHANGED>`))
		g.Expect(values).To(Equal(linted.FixValues))
		g.Expect(objects).To(And(ContainSubstring("AlwaysAllow"), Equal(linted.FixObjects)))

		audit.Accepted = []report.Acceptance{{Check: "ISO-09", Cause: "pdb-keeps-unhealthy-pods", Until: "2999-01-01"}}
		_, objects, err = chartfix.ForAudit(t.Context(), vault, audit)
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(objects).To(And(ContainSubstring("Certificate"), Not(ContainSubstring("AlwaysAllow"))), "an accepted finding")

		values, objects, err = chartfix.ForAudit(t.Context(), liveVault(t, edited(t, withoutTLS()...)), audit)
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(values+objects).To(BeEmpty(), "a Vault that is not from the chart")
	})
}

// causeKey identifies a finding as an acceptance does.
type causeKey struct{ Check, Cause, Object, Detail string }

// severities has "error" or "warning" for each finding of a failed check.
type severities map[causeKey]string

func lintSeverities(linted *Result) severities {
	all := severities{}
	for _, f := range linted.Findings {
		for _, one := range append(f.Related, f) {
			if one.Cause != "" {
				all[causeKey{one.Check, one.Cause, one.CauseObject, one.Detail}] = string(one.Severity)
			}
		}
	}
	return all
}

func auditSeverities(required []string, results []report.Check) severities {
	all := severities{}
	for _, c := range results {
		severity := Warning
		if c.Level == report.Must || slices.Contains(required, c.ID) {
			severity = Error
		}
		for _, f := range c.Findings {
			if c.BlockedBy == "" || f.Cause != report.OtherCause {
				all[causeKey{c.ID, f.Cause, f.Object, f.Detail}] = string(severity)
			}
		}
	}
	return all
}

// liveVault serves manifests as a cluster would. No pod responds.
func liveVault(t *testing.T, text string) *target.Target {
	g := NewWithT(t)
	s, err := find(t.Context(), parse(t, text+"---\n"+apiService), target.File{})
	g.Expect(err).NotTo(HaveOccurred())
	for i, pod := range s.store.objects[schema.GroupResource{Resource: "pods"}] {
		g.Expect(unstructured.SetNestedField(pod.Object, fmt.Sprint("node-", i%3), "spec", "nodeName")).To(Succeed())
		g.Expect(s.store.add(pod.Unstructured, pod.source)).To(Succeed())
	}
	config := s.store.config()
	config.Transport = liveCluster{s.store}
	config.Proxy = func(*http.Request) (*url.URL, error) { return nil, target.ErrNotRunning } // exec bypasses the transport
	vault, err := target.FindInManifests(t.Context(), config, target.File{Namespace: "vault", StatefulSet: "vault"},
		func(t *target.Target) (target.Declared, error) { return s.start.Declared(t.Port()), nil })
	g.Expect(err).NotTo(HaveOccurred())
	return vault
}

// auditOf evaluates, as an audit does, the checks that lint evaluates.
func auditOf(t *testing.T, vault *target.Target, checks []Check) (results []report.Check) {
	g := NewWithT(t)
	audit, err := runner.NewEvaluator(t.Context(), vault, conformance.Options{Profile: "audit"}, runner.Clients{})
	g.Expect(err).NotTo(HaveOccurred())
	for _, c := range checks {
		if c.Status == NotChecked && c.Reason == "" || c.Status == NotApplicable {
			continue
		}
		result, err := audit.Evaluate(t.Context(), c.ID)
		g.Expect(err).NotTo(HaveOccurred())
		results = append(results, result)
	}
	return results
}

// liveCluster adds to the objects of manifests what an audit requires of any cluster.
type liveCluster struct{ *store }

const nodeJSON = `{"metadata": {"name": "node-%d", "labels": {"dedicated": "vault", "topology.kubernetes.io/zone": "zone-%[1]d"}},
	"spec": {"taints": [{"key": "dedicated", "value": "vault", "effect": "NoSchedule"}]}}`

func (c liveCluster) RoundTrip(request *http.Request) (*http.Response, error) {
	var body string
	switch request.URL.Path {
	case "/version":
		body = `{"gitVersion": "v1.34.0"}`
	case "/api/v1/nodes":
		body = fmt.Sprintf(`{"apiVersion": "v1", "kind": "NodeList", "items": [%s, %s, %s]}`,
			fmt.Sprintf(nodeJSON, 0), fmt.Sprintf(nodeJSON, 1), fmt.Sprintf(nodeJSON, 2))
	case "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews":
		review, err := io.ReadAll(request.Body)
		if err != nil {
			return nil, err
		}
		body = fmt.Sprintf(`{"status": {"allowed": %t}}`, strings.Contains(string(review), `"subjectaccessreviews"`))
	default:
		return c.store.RoundTrip(request)
	}
	header := http.Header{"Content-Type": {"application/json"}}
	return &http.Response{StatusCode: http.StatusOK, Header: header, Body: io.NopCloser(strings.NewReader(body))}, nil
}
