package run

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestEveryOutputNamesTheUntestedFaults(t *testing.T) {
	g := NewWithT(t)
	checks := checksNamed("RES-01", "RES-03", "RES-04", "RES-05", "RES-06", "RES-08", "RES-14", "RES-17")
	checks[2].Uses, checks[3].Uses, checks[4].Uses = conformance.KindCluster, conformance.ChaosMesh, conformance.ChaosMesh
	checks[6].Needs, checks[7].ExactIDOnly = conformance.NeedOnePod, true
	withCatalogue(t, checks...)
	for i := range registry.Checks {
		registry.Checks[i].Kind = conformance.Chaos
	}
	var summary, plan strings.Builder
	s := newTestRun(t)
	s.plan.opts.Out, s.plan.failover = &summary, true
	s.plan.traits = target.Traits{Replicas: 3, Unsealing: target.UnsealDeclared, How: map[string]string{}}
	s.plan.lacking = missingCapabilities{conformance.KindCluster: needsKind, conformance.ChaosMesh: "there is no daemon"}
	s.plan.required = []string{"RES-01", "RES-04", "RES-05", "RES-06", "RES-08"}
	s.plan.selected = s.plan.required
	g.Expect(s.plan.preview().Print(&plan)).To(Succeed())

	s.checker.keep(report.Check{ID: "RES-01", Area: "resilience", Level: report.Must, Status: report.Passed})
	s.checker.keep(report.Check{ID: "RES-08", Area: "resilience", Level: report.Should, Status: report.Inconclusive})
	s.checker.addFault(report.Fault{ID: "RES-01#1", Check: "RES-01", Kind: "pod-delete", Witness: "the pod has a new UID"})
	_, err := s.finish(t.Context())
	g.Expect(err).NotTo(HaveOccurred())

	outputs := map[string]string{"the plan": plan.String()}
	outputs["the summary"] = summary.String()
	for _, name := range []string{report.HTMLFile, report.MarkdownFile} {
		content, err := os.ReadFile(filepath.Join(s.recorder.dir, name))
		g.Expect(err).NotTo(HaveOccurred())
		outputs[name] = strings.NewReplacer("<code>", "`", "</code>", "`").Replace(string(content))
	}
	for where, output := range outputs {
		output = strings.Join(strings.Fields(output), " ")
		g.Expect(strings.Count(output, "Not tested:")+strings.Count(output, "# Not tested")+strings.Count(output, ">Not tested<")).To(Equal(1), where)
		for _, want := range []string{
			"node drains. Run `vaultproof failover`.",
			"node loss. Run `vaultproof failover --manifests FILE`",
			"partitions, zone loss. Install Chaos Mesh, and apply the roles that `vaultproof setup failover --chaos-mesh`",
			"a degraded active pod. Run `vaultproof failover --run-checks RES-17`.",
		} {
			g.Expect(output).To(ContainSubstring(want), where)
		}
		g.Expect(output).NotTo(ContainSubstring("pod deletion"), where)
		g.Expect(strings.Contains(output, "a crash of all pods.")).To(Equal(where != "the plan"), where)
	}
}

func TestRunWithoutPartitionsCertifiesNothing(t *testing.T) {
	checks := checksNamed("RES-01", "RES-04", "RES-05")
	checks[1].Uses, checks[2].Uses, checks[2].Needs = conformance.KindCluster, conformance.ChaosMesh, conformance.NeedPartition
	withCatalogue(t, checks...)
	for _, c := range []struct {
		noChaosMesh, noPartition string
		want                     report.Verdict
	}{
		{want: report.Certified},
		{noChaosMesh: "there is no daemon", want: report.VerdictPassed},
		{noPartition: "its pods have IPv6 addresses", want: report.VerdictPassed},
	} {
		g, pl := NewWithT(t), newTestRun(t).plan
		pl.failover, pl.selected, pl.traits.NoPartition = true, []string{"RES-01", "RES-04", "RES-05"}, c.noPartition
		pl.lacking = missingCapabilities{conformance.KindCluster: needsKind, conformance.ChaosMesh: c.noChaosMesh}
		r := &report.Report{Checks: []report.Check{{ID: "RES-01", Level: report.Must, Status: report.Passed}}, LeftOut: pl.leftOut()}
		report.Judge(r, []string{"RES-01"})
		g.Expect(r.Verdict).To(Equal(c.want), "%q", r.Reasons)
		g.Expect(strings.Join(r.Reasons, "\n")).To(ContainSubstring(c.noChaosMesh + c.noPartition))
	}
}
