package suites

import (
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

func TestNoProfileRestartsTheOnlyPodWithoutItsFlag(t *testing.T) {
	for _, profile := range []string{"failover", "any", "cluster", "certify"} {
		t.Run(profile, func(t *testing.T) {
			g := NewWithT(t)
			plan, disrupting := planOf(t, conformance.Options{Profile: profile, Yes: true}, "single-tls")
			for _, id := range disrupting {
				g.Expect(id).To(Equal("OPS-01"), "only the audit fault keeps Vault running")
			}
			var text strings.Builder
			g.Expect(plan.Print(&text)).To(Succeed())
			g.Expect(text.String()).To(MatchRegexp(`Left out: .*RES-08.*--restart-only-pod`))
		})
	}
}

func TestPlanListsTheRestartOfTheOnlyPod(t *testing.T) {
	for name, options := range map[string]conformance.Options{
		"with its flag": {Profile: "failover", RestartOnlyPod: true},
		"a test Vault":  {Profile: "failover", KindCluster: "vaultproof"},
	} {
		plan, _ := planOf(t, options, "single")
		NewWithT(t).Expect(plan.Lasting).To(ContainElement(MatchRegexp(`the only pod is restarted.*RES-14`)), name)
	}
}
