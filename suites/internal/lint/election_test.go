package lint

import (
	"testing"

	. "github.com/onsi/gomega"
)

func TestSlowElectionOnlyWarns(t *testing.T) {
	const fast = "performance_multiplier = 1"
	for name, c := range map[string]struct {
		edits []string
		at    string
	}{
		"unset":   {[]string{fast, ""}, `storage "raft"`},
		"default": {[]string{fast, "performance_multiplier = 5"}, "performance_multiplier"},
		"chosen":  {edits: []string{fast, "performance_multiplier = 2"}},
		"one pod": {edits: []string{fast, "", "replicas: 3", "replicas: 1"}},
	} {
		t.Run(name, func(t *testing.T) {
			g, text := NewWithT(t), edited(t, c.edits...)
			result := run(t, text, Options{FailOn: RiskSafeguard})
			g.Expect(result.Verdict).To(Equal(Passed))
			if c.at == "" {
				g.Expect(result.Findings).NotTo(ContainElement(HaveField("Check", "OPS-21")))
				return
			}
			g.Expect(result.Findings).To(ConsistOf(And(HaveField("Severity", Warning), HaveField("Fix", ContainSubstring(fast)))))
			wantFinding(t, text, result, "OPS-21", c.at)
		})
	}
}
