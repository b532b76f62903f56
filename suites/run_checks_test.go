package suites

import (
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/run"
)

func TestASelectedFaultBringsTheCheckOfWrites(t *testing.T) {
	for _, c := range []struct{ profile, globs, want string }{
		{"failover", "RES-01", "RES-01 RES-10"},
		{"failover", "RES-01 !res-10", "RES-01"},
		{"failover", "ACT-01 REH-01", "ACT-01 REH-01"},
		{"tenancy", "TEN-11", "TEN-11"},
	} {
		options := conformance.Options{Profile: c.profile, RunChecks: strings.Fields(c.globs)}
		NewWithT(t).Expect(run.Selected(options)).To(ConsistOf(strings.Fields(c.want)), "%+v", c)
	}
}

func TestTheCheckOfWritesNeedsAFaultThatApplies(t *testing.T) {
	options := conformance.Options{Profile: "failover", RunChecks: []string{"RES-01"}}
	for shape, want := range map[string]int{"external": 2, "single": 0} {
		plan, _ := planOf(t, options, shape)
		NewWithT(t).Expect(plan.Checks).To(Equal(want), shape)
	}
}

func TestPlanWarnsIfNoStandbyIsRestartedFirst(t *testing.T) {
	for _, c := range []struct {
		shape, globs string
		warns        bool
	}{
		{"external", "RES-01", true}, {"external", "REH-01 RES-01", false}, {"single", "RES-14", false},
	} {
		g := NewWithT(t)
		plan, disruptions := planOf(t, conformance.Options{Profile: "failover", RunChecks: strings.Fields(c.globs), RestartOnlyPod: true}, c.shape)
		g.Expect(disruptions).To(Equal(strings.Fields(c.globs)))
		g.Expect(strings.Contains(strings.Join(plan.Notes, " "), "no standby is restarted")).To(Equal(c.warns), "%+v", c)
	}
}
