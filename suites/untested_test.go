package suites

import (
	"slices"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/run"
)

func TestEveryFaultOfFailoverHasAName(t *testing.T) {
	g := NewWithT(t)
	selected, err := run.Selected(conformance.Options{Profile: "failover"})
	g.Expect(err).NotTo(HaveOccurred())
	for _, c := range conformance.Checks() {
		if c.Breaks != "" && !c.SandboxOnly && (c.ExactIDOnly || slices.Contains(selected, c.ID)) {
			g.Expect(report.FaultName(c.ID)).NotTo(BeEmpty(), c.ID)
		}
	}
}

func TestPlanNamesTheUntestedFaults(t *testing.T) {
	const failover = "Run `vaultproof failover"
	const degraded = "  - a degraded active pod. " + failover + " --run-checks RES-17`.\n"
	for name, c := range map[string]struct {
		shape   string
		options conformance.Options
		want    string
	}{
		"certify on kind": {"the-hardened-stack", conformance.Options{Profile: "certify", KindCluster: "vaultproof"}, ""},
		"quick on kind": {"the-hardened-stack", conformance.Options{Profile: "quick", KindCluster: "vaultproof"},
			"  - pod deletion, node loss, zone loss, quorum loss, a crash of all pods, a hung Vault, crash loops, " +
				"an isolated active pod, API server outages. " + failover + "`.\n" + degraded},
		"failover": {"operator", conformance.Options{Profile: "failover"},
			"  - node loss. " + failover + " --manifests FILE`, which uses kind.\n" + degraded},
		"a selection": {"the-hardened-stack",
			conformance.Options{Profile: "certify", KindCluster: "vaultproof", RunChecks: []string{"*", "!RES-06"}},
			"  - zone loss. " + failover + "` without --run-checks.\n"},
		"one pod": {"single", conformance.Options{Profile: "failover", KindCluster: "vaultproof"}, ""},
		"an audit": {"chart-kms", conformance.Options{Profile: "audit"},
			"  - failover. " + failover + "` on a staging Vault.\n"},
	} {
		plan, _ := planOf(t, c.options, c.shape)
		var out strings.Builder
		NewWithT(t).Expect(plan.Print(&out)).To(Succeed())
		_, list, _ := strings.Cut(out.String(), "\nNot tested:\n")
		got := ""
		for line := range strings.Lines(list) {
			if strings.HasPrefix(line, "  - ") {
				got += line
			}
		}
		if got != c.want {
			t.Errorf("%s: got\n%swant\n%s", name, got, c.want)
		}
	}
}
