package shapes

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/expect"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
)

// row is one shape, the way vaultproof is run on it, and the expected result.
type row struct {
	name, version string
	// shape gets its name and image from the row.
	shape shape.Shape

	// checks must pass, and are run together with the findings. Without them, the run has the entire profile.
	checks string
	// findings keep the Vault from being certified.
	findings []expect.Result
	// unevaluated checks also run, but may have any result.
	unevaluated string
	// routing, if set, is the required status of that promise.
	routing report.PromiseStatus
	// lintFailures are the checks that lint fails, without those that another check blocks. If there are any, the test
	// first compares lint with a run without faults.
	lintFailures string

	// full makes Chaos Mesh and node power available, in addition to the Kubernetes API.
	full bool
	// viaIngress sends the load through the Ingress.
	viaIngress bool
	// startSeconds, if set, repeats the run at each of these seconds of a minute, with and without a target file that
	// names the CronJob.
	startSeconds []int
}

// manual reports whether the run needs the unseal keys. It must refuse to restart a pod without them, and state them as
// a condition of its verdict. `recover` must unseal the pods after a run that was killed.
func (r row) manual() bool { return r.shape.Unsealer == shape.Manual }

// A fault requires REH-01 if the unsealer is only inferred, or if the run unseals the pods.
var rows = []row{
	{
		name: "chart-kms", version: "1.21.4", full: true,
		shape: shape.Shape{ReadyOnly: true, Replicas: 3, Storage: shape.Raft, Unsealer: shape.Transit},
	},
	{
		// Only this row has the chart's default Services, which are its one finding.
		name: "chart-awskms", version: "1.21.4", viaIngress: true,
		shape:  shape.Shape{Replicas: 3, Storage: shape.Raft, Unsealer: shape.AWSKMS, Ingress: true},
		checks: "ACT-01 ACT-02 ACT-04 OPS-19 RES-01 RES-10", lintFailures: "ACT-03 ISO-03 ISO-04 ISO-05 ISO-07 ISO-09 ISO-13 TLS-05",
		findings: []expect.Result{expect.Fails("ACT-03", "service-publishes-unready-pods").On("Service vault-active")},
	},
	{
		name: "chart-manual", version: "1.19.0",
		shape:  shape.Shape{ReadyOnly: true, Replicas: 3, Storage: shape.Raft, Unsealer: shape.Manual, ManualJoin: true},
		checks: "REH-01 RES-01 RES-10", lintFailures: "ISO-03 ISO-04 ISO-05 ISO-07 ISO-09 OPS-19 TLS-05",
	},
	{
		// Each restart waits for the next run of the CronJob.
		name: "chart-script-cronjob", version: "1.21.4",
		shape:  shape.Shape{ReadyOnly: true, Replicas: 3, Storage: shape.Raft, Unsealer: shape.CronJob, SelfHeal: true},
		checks: "REH-06", lintFailures: "ISO-03 ISO-04 ISO-05 ISO-07 ISO-09 TLS-05",
	},
	{
		// Two of its nodes have two pods each.
		name: "chart-tls", version: "2.0.1",
		shape: shape.Shape{
			ReadyOnly: true, Replicas: 5, Storage: shape.Raft, Unsealer: shape.Sidecar, Operator: true,
			TLS: true, LoopbackListener: true, InitConfig: true,
		},
		checks: "ACT-01 ACT-02 REH-01 REH-04 REH-06 RES-03 RES-10", lintFailures: "ISO-02 ISO-04 ISO-05 ISO-07 ISO-09 TLS-05 TLS-08",
	},
	{
		name: "single-file", version: "1.21.4",
		shape:  shape.Shape{ReadyOnly: true, Replicas: 1, Storage: shape.File, Unsealer: shape.Transit, Deployment: true},
		checks: "RES-10 RES-14 RES-15", lintFailures: "ISO-04 ISO-05 TLS-05",
	},
	{
		// It must be certified with only the Kubernetes API.
		name: "single-raft", version: "2.0.1",
		shape: shape.Shape{ReadyOnly: true, Replicas: 1, Storage: shape.Raft, Unsealer: shape.PostStart, SelfHeal: true},
	},
	{
		name: "external", version: "1.19.0",
		shape: shape.Shape{
			ReadyOnly: true, Replicas: 3, Storage: shape.PostgreSQL, Unsealer: shape.Transit, SealFromEnv: true, NoRegistration: true,
		},
		checks: "RES-01 RES-10 RES-15", lintFailures: "ISO-03 ISO-04 ISO-05 ISO-09 TLS-05",
	},
	{
		// Only the active pod is Ready. It is deleted, killed and partitioned.
		name: "readiness", version: "1.21.4", full: true,
		shape:  routedByReadiness(2),
		checks: "ACT-02 ACT-03 ACT-04 RES-01 RES-02 RES-05 RES-10", routing: report.Held,
	},
	{
		// The partitioned leader stays in the Service for 90 s. The outage depends on which pod new connections reach.
		name: "readiness-slow", version: "1.21.4", full: true,
		shape:  routedByReadiness(45),
		checks: "ACT-03", unevaluated: "ACT-04 RES-05", routing: report.Violated,
	},
	{
		// A pod starts about 15 s after its run, so the last one just misses a run of the CronJob.
		name: "cronjob-restarts", version: "1.21.4",
		shape:  shape.Shape{ReadyOnly: true, Replicas: 3, Storage: shape.Raft, Unsealer: shape.CronJob},
		checks: "REH-06", startSeconds: []int{22, 36, 50},
	},
}

// routedByReadiness returns a Vault without labels, whose one Service for clients selects all pods.
func routedByReadiness(failureThreshold int) shape.Shape {
	return shape.Shape{
		ReadyOnly: true, Replicas: 3, Storage: shape.Raft, Unsealer: shape.Transit,
		NoRegistration: true, ActiveProbeFailures: failureThreshold,
	}
}

// results returns what the run with faults must report.
func (r row) results() []expect.Result {
	return slices.Concat(r.findings, expect.Each(expect.Passes, r.checks))
}

// selectRows returns the rows with the comma-separated names, in that order, or all rows.
func selectRows(names string) ([]row, error) {
	if names == "" {
		return rows, nil
	}
	var known []string
	for _, r := range rows {
		known = append(known, r.name)
	}
	var selected []row
	for name := range strings.SplitSeq(names, ",") {
		i := slices.Index(known, strings.TrimSpace(name))
		if i < 0 {
			return nil, fmt.Errorf("unknown shape %q in --shapes: use %s", name, strings.Join(known, ", "))
		}
		if slices.ContainsFunc(selected, func(r row) bool { return r.name == known[i] }) {
			return nil, fmt.Errorf("shape %s appears twice in --shapes: use -test.count to repeat the test", known[i])
		}
		selected = append(selected, rows[i])
	}
	return selected, nil
}

func TestSelectRows(t *testing.T) {
	if got, err := selectRows("external, chart-kms"); err != nil || len(got) != 2 || got[0].name != "external" || got[1].name != "chart-kms" {
		t.Errorf("got %v, %v", got, err)
	}
	if _, err := selectRows("chart"); err == nil || !strings.Contains(err.Error(), "chart-tls") {
		t.Errorf("an unknown name must list the known ones, got %v", err)
	}
	if _, err := selectRows("external,external"); err == nil {
		t.Error("a duplicate name must be rejected")
	}
}
