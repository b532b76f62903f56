package shapes

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
)

// row is one shape, the way vaultproof is run on it, and the expected result.
type row struct {
	// admin gives the run cluster-admin and the root token, instead of the permissions in deploy/access.
	admin bool

	name, version string
	// shape gets its name and image from the row.
	shape shape.Shape

	// full makes Chaos Mesh and node power available, in addition to the Kubernetes API.
	full bool
	// viaIngress sends the load through the Ingress.
	viaIngress bool
	// unseal gives the run the unseal keys. The report must state that as a condition, and
	// `recover` must unseal the pods after a run that was killed.
	unseal bool

	// findings maps each check that must fail to a part of its reason. A row without findings
	// must be certified, and a row with findings must not.
	findings map[string]string
	// noOutage means that a finding may stop the run before it measures an outage.
	noOutage bool
	// noRestart means that the run must not restart any pod.
	noRestart bool
}

var (
	chartKMS    = shape.Shape{Replicas: 3, Storage: shape.Raft, Unsealer: shape.Transit, Ingress: true}
	chartManual = shape.Shape{Replicas: 3, Storage: shape.Raft, Unsealer: shape.Manual, ManualJoin: true, ReadyOnly: true}
	// chartDefaults is the one finding of the chart's defaults. The other shapes fix it, and are certified.
	chartDefaults = map[string]string{"ACT-03": "publishNotReadyAddresses=true"}
)

var rows = []row{
	{name: "chart-kms", version: "1.21.4", shape: chartKMS, findings: chartDefaults},
	{name: "chart-kms-full", version: "1.21.4", shape: chartKMS, full: true, viaIngress: true, findings: chartDefaults},
	{name: "chart-awskms", version: "1.21.4", shape: shape.Shape{ReadyOnly: true, Replicas: 3, Storage: shape.Raft, Unsealer: shape.AWSKMS}},
	{name: "chart-manual", version: "1.19.0", shape: chartManual, unseal: true},
	{
		name: "chart-manual-no-keys", version: "1.21.4", shape: chartManual,
		findings: map[string]string{"OPS-19": "needs manual unseal after every restart"}, noOutage: true, noRestart: true,
	},
	{
		name: "chart-script-cronjob", version: "1.21.4",
		shape: shape.Shape{ReadyOnly: true, Replicas: 3, Storage: shape.Raft, Unsealer: shape.CronJob, SelfHeal: true},
	},
	{
		name: "chart-script-poststart", version: "2.0.1",
		shape: shape.Shape{ReadyOnly: true, Replicas: 3, Storage: shape.Raft, Unsealer: shape.PostStart, SelfHeal: true},
	},
	{
		name: "chart-tls", version: "2.0.1",
		shape: shape.Shape{ReadyOnly: true, Replicas: 5, Storage: shape.Raft, Unsealer: shape.Sidecar, TLS: true, LoopbackListener: true, InitConfig: true},
	},
	{
		name: "single-file", version: "1.21.4", full: true,
		shape: shape.Shape{ReadyOnly: true, Replicas: 1, Storage: shape.File, Unsealer: shape.Transit, Deployment: true},
	},
	{name: "single-raft", version: "2.0.1", shape: shape.Shape{ReadyOnly: true, Replicas: 1, Storage: shape.Raft, Unsealer: shape.Sidecar}},
	{
		name: "external", version: "1.19.0",
		shape: shape.Shape{ReadyOnly: true, Replicas: 3, Storage: shape.PostgreSQL, Unsealer: shape.Transit, SealFromEnv: true, NoRegistration: true},
	},
	{
		name: "operator", version: "1.21.4",
		shape: shape.Shape{ReadyOnly: true, Replicas: 3, Storage: shape.Raft, Unsealer: shape.Sidecar, TLS: true, Operator: true},
	},
	{
		name: "defect-standbys", version: "1.21.4",
		shape:    shape.Shape{ReadyOnly: true, Replicas: 3, Storage: shape.Raft, Unsealer: shape.Sidecar, ActiveSelectsStandbys: true},
		findings: map[string]string{"ACT-02": "routes to the standbys"}, noOutage: true,
	},
	{
		name: "defect-wrong-key", version: "1.21.4",
		shape:    shape.Shape{ReadyOnly: true, Replicas: 3, Storage: shape.Raft, Unsealer: shape.Sidecar, WrongKey: true},
		findings: map[string]string{"REH-01": "sealed"}, noOutage: true,
	},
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
	if got, err := selectRows("operator, chart-kms"); err != nil || len(got) != 2 || got[0].name != "operator" || got[1].name != "chart-kms" {
		t.Errorf("got %v, %v", got, err)
	}
	if _, err := selectRows("chart"); err == nil || !strings.Contains(err.Error(), "chart-tls") {
		t.Errorf("an unknown name must list the known ones, got %v", err)
	}
	if _, err := selectRows("operator,operator"); err == nil {
		t.Error("a duplicate name must be rejected")
	}
}
