package cli

import (
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
)

// Each page is about one job, so that job's help must show every flag of a job that the page names.
func TestHelpOfAJobHasTheFlagsOfItsPage(t *testing.T) {
	for job, c := range map[string]struct{ page, ofOtherCommands string }{
		auditName:    {"docs/audit.md", "--chart --profile"},
		failoverName: {"FAILOVER.md", ""},
		gateName:     {"UPGRADE.md", ""},
		drillName:    {"docs/drill.md", "--break-glass --from-snapshot --unseal"},
	} {
		g := NewWithT(t)
		help, _, err := execute(t, job, "--help")
		g.Expect(err).NotTo(HaveOccurred())
		page, err := os.ReadFile("../../" + c.page)
		g.Expect(err).NotTo(HaveOccurred())
		for _, f := range newCall(io.Discard, io.Discard).flags.All {
			name := "--" + f.Name
			if regexp.MustCompile(name+`[^\w-]`).Match(page) && !slices.Contains(strings.Fields(c.ofOtherCommands), name) {
				g.Expect(help).To(MatchRegexp(`(?m)^  (-., |    )`+name+` `), job)
			}
		}
	}
}

func TestHelpOfAnAuditHasNoFlagForFaults(t *testing.T) {
	help, _, _ := execute(t, auditName, "--help")
	NewWithT(t).Expect(help).To(And(ContainSubstring("--context "), Not(MatchRegexp("--(trials|faults|manifests) "))))
}

func TestJobsDoNotHideTheFlagsOfOtherCommands(t *testing.T) {
	g := NewWithT(t)
	var help strings.Builder
	g.Expect(Run(t.Context(), []string{certifyName, "--help"}, &help, io.Discard)).To(Succeed())
	g.Expect(help.String()).To(ContainSubstring("--pushgateway"))
}

func TestJobsKeepTheGuardsOfTheirCommands(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	for args, want := range map[string]string{
		"audit --profile certify":             "audit always runs the profile audit: omit --profile, or use certify",
		"failover --manifests a --context b":  "--manifests runs only on vaultproof's kind cluster",
		"failover --context a --seal gcpckms": "--seal selects the seal of the stack on the kind cluster",
		"gate":                                "--to is required: for example, vaultproof gate --to 2.0.4",
		"audti":                               "did you mean audit?",
		"rehearse":                            "gate --rollout (for --manifests) or drill (for a backup)?",
		"watch":                               "did you mean upgrade watch?",
		"smoke":                               "did you mean certify --profile smoke?",
	} {
		t.Run(args, func(t *testing.T) {
			g := NewWithT(t)
			err := Run(t.Context(), strings.Fields(args), io.Discard, io.Discard)
			g.Expect(err).To(MatchError(ContainSubstring(want)))
			g.Expect(ExitCode(err)).To(Equal(exitUsage))
		})
	}
}

func TestJobsListTheChecksOfTheirProfiles(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	for _, job := range []string{auditName, failoverName} {
		g := NewWithT(t)
		var got, want strings.Builder
		g.Expect(Run(t.Context(), []string{job, "--list", "-ojson"}, &got, io.Discard)).To(Succeed())
		g.Expect(Run(t.Context(), []string{certifyName, "--profile", job, "--list", "-ojson"}, &want, io.Discard)).To(Succeed())
		g.Expect(got.String()).To(ContainSubstring(`"profile": "` + job + `"`))
		g.Expect(got.String()).To(Equal(want.String()))
	}
}
