package run

import (
	"io"
	"os"
	"testing"

	"github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

// Specs and Evaluate get their options from code, which usually starts from DefaultOptions.
func TestOptionsFromCodeRequireAProfileOutsideKind(t *testing.T) {
	withCatalogue(t, checksNamed("ACT-01")...)
	g, opts := gomega.NewWithT(t), conformance.DefaultOptions()
	opts.Context, opts.Yes, opts.Artifacts, opts.Out = "production", true, t.TempDir(), io.Discard
	u := &suite{}
	u.open(t.Context(), opts)
	g.Expect(u.err).To(gomega.MatchError(gomega.ContainSubstring("choose what to test")))
	g.Expect(os.ReadDir(opts.Artifacts)).To(gomega.BeEmpty())

	opts.Profile = DefaultProfile
	g.Expect(RequireProfile(opts)).To(gomega.Succeed())
}

// The user consents to the plan, so it must have every disruption of the run.
func TestPlanOfAGameDayIncludesTheRestartTest(t *testing.T) {
	checks := checksNamed(gameDayRehearsal, gameDayCheck)
	checks[0].Profiles = conformance.ProfileFailover
	withCatalogue(t, checks...)
	g, opts := gomega.NewWithT(t), conformance.DefaultOptions()
	opts.Profile, opts.GameDay.Faults = failoverProfile, []string{"zone-loss"}
	pl, err := newPlanner(opts)
	g.Expect(err).NotTo(gomega.HaveOccurred())
	command := &suite{description: suiteDescription(opts.Profile)}
	g.Expect(command.running(pl)).To(gomega.ConsistOf(gameDayRehearsal, gameDayCheck))
}
