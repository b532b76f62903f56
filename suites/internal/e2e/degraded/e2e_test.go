//go:build e2e

package degraded

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/fault/catalog"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/expect"
	"github.com/vaultproof/vaultproof/suites/vaulttest"
)

var (
	trials = flag.Int("trials", 3, "trials of each fault on the active pod")
	hold   = flag.Duration("hold", time.Minute, "how long each fault lasts")

	custodyAdmin = flag.String("custody-admin", "", "as for certify, if the stack does not use the key store of `make up`")
)

// medianLimit limits the median of the trials' total outages.
const medianLimit = 10 * time.Second

var onActivePod = map[catalog.Name]vaulttest.Fault{
	catalog.StalledDisk: vaulttest.StallActiveDisk,
	catalog.SlowDisk:    vaulttest.SlowActiveDisk,
	catalog.BlockedPort: vaulttest.BlockActivePort,
	catalog.PacketLoss:  vaulttest.DropActivePackets,
	catalog.StarvedCPU:  vaulttest.StarveActiveCPU,
}

func start(t *testing.T) *vaulttest.Vault {
	t.Helper()
	return vaulttest.Start(t, vaulttest.Options{
		Kubeconfig: harness.Kubeconfig(), Namespace: stack.DefaultNamespace, Artifacts: harness.Reports(t), Yes: true,
	})
}

func TestDegradedActivePod(t *testing.T) {
	NewWithT(t).Expect(*trials).To(BeNumerically(">=", 1), "--trials")
	vault := start(t)
	for _, kind := range catalog.Of("RES-17") {
		t.Run(string(kind), func(t *testing.T) {
			g := NewWithT(t)
			var outages []time.Duration
			for range *trials {
				result := vault.Run(t, vaulttest.Scenario{Fault: onActivePod[kind], Hold: *hold}, nil)
				g.Expect(result).To(vaulttest.KeepPromises(report.Writes))
				g.Expect(len(elections(t, result))).To(BeNumerically("<=", 1), "changes of the leader")
				outages = append(outages, result.Vault.Length())
			}
			slices.Sort(outages)
			t.Logf("total outages: %v", outages)
			g.Expect(outages[len(outages)/2]).To(BeNumerically("<=", medianLimit), "the median of %v", outages)
		})
	}
}

// elections returns the pods that became active since the injection, in order. A pod that was only unreachable for a
// while has not been elected again.
func elections(t *testing.T, result vaulttest.Result) (elected []string) {
	t.Helper()
	file, err := os.Open(filepath.Join(filepath.Dir(result.Report), timeline.File))
	harness.Must(t, err)
	defer file.Close()
	events, err := timeline.Read(file)
	harness.Must(t, err)
	timeline.Sort(events)
	leads := map[string]bool{}
	for _, e := range events {
		if e.Kind != timeline.Leader || e.Value == "unreachable" {
			continue
		}
		if e.Value == "active" && !leads[e.Subject] && e.At.After(result.At) {
			elected = append(elected, e.Subject)
		}
		leads[e.Subject] = e.Value == "active"
	}
	NewWithT(t).Expect(leads).To(HaveLen(stack.Pods), "the timeline must have the role of every pod")
	t.Logf("elected since the injection: %v", elected)
	return elected
}

const settingOff = `patches:
  - patch: |
      kind: StatefulSet
      metadata: {name: vault}
      spec:
        template:
          spec:
            containers:
              - name: bootstrap
                env: [{name: MOVE_LEADER, value: "false"}]
`

func TestCheckFailsWithTheSettingOff(t *testing.T) {
	patches := filepath.Join(t.TempDir(), "stack.yaml")
	harness.Must(t, os.WriteFile(patches, []byte(settingOff), 0o600))
	up := []string{"up", "--cluster", harness.Cluster(), "--images", harness.Images()}
	defer func() { harness.Command(t, up...).MustSucceed() }() // a cleanup would run after the test's context has ended
	harness.Command(t, append(up, "--patches", patches)...).MustSucceed()

	artifacts := harness.Reports(t, "setting-off")
	got := harness.Certify(t, artifacts, "--namespace", stack.DefaultNamespace, "--run-checks", "RES-17").Run().Report(artifacts)
	check := expect.Check(t, got, "RES-17")
	g := NewWithT(t)
	g.Expect(check.Status).To(Equal(report.Failed), check.Reason)
	g.Expect(got.Faults).To(ContainElement(And(HaveField("Kind", string(catalog.StalledDisk)), HaveField("LowerBound", true))))
}
