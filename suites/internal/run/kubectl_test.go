package run

import (
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestAnExampleNamesTheContextOfTheRun(t *testing.T) {
	s := given{log: timeline.New(nil), target: &target.Target{Cluster: target.ClusterSelection{Context: "staging"}}}.runner()
	check := conformance.Check{ID: "OWN-01", Remediation: conformance.Remediation{Example: "kubectl --context CONTEXT get pods"}}
	got := s.reporter.fitFixes(&report.Report{}, []conformance.Check{check})
	NewWithT(t).Expect(got[0].Remediation.Example).To(Equal("kubectl --context staging get pods"))
}
