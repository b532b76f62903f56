package run

import (
	"context"
	"io"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// evaluateWithoutCluster runs the catalog with a custom profile.
func evaluateWithoutCluster(t *testing.T, opts conformance.Options, profile, filters string) *report.Report {
	t.Helper()
	opts.Profile, opts.Profiles = "mine", testutil.WriteFile(t, filepath.Join(t.TempDir(), "profiles"), "mine: "+profile)
	opts.Out, opts.Yes = io.Discard, true
	u := &suite{limit: t.Context(), setUp: func(s *runner, _ context.Context) error {
		s.plan.filters = filters
		return nil
	}}
	r, err := u.evaluate(t.Context(), opts)
	testutil.Must(t, err)
	return r
}

func TestARunPassesOnlyIfWhatWasAskedForRan(t *testing.T) {
	inapplicable := func(_ ginkgo.SpecContext, r *conformance.Case) error { return r.NotApplicable("Chaos Mesh is missing") }
	byID, failing := checkOf("OWN-17", conformance.ReadOnly, inapplicable), checkOf("TRY-01", conformance.ReadOnly, func(ginkgo.SpecContext, *conformance.Case) error {
		return io.EOF
	})
	byID.Check.ExactIDOnly, failing.Check.Level = true, conformance.Should
	for name, c := range map[string]struct {
		profile, runChecks, filters string
		want                        report.Verdict
	}{
		"the profile":                    {profile: "[OWN-*]", want: report.Certified},
		"a pattern":                      {profile: "[OWN-*]", runChecks: "OWN-0*", want: report.VerdictPassed},
		"an ID":                          {profile: "[OWN-*]", runChecks: "OWN-01 own-02", want: report.VerdictInconclusive},
		"an ID with the entire profile":  {profile: "[OWN-*]", runChecks: "OWN-* OWN-02", want: report.VerdictInconclusive},
		"a pattern of which nothing ran": {profile: "[OWN-*]", runChecks: "OWN-01 *2", want: report.VerdictInconclusive},
		"an ID in a Ginkgo filter":       {profile: "[OWN-*]", filters: "OWN-01 || OWN-02", want: report.VerdictInconclusive},
		"a profile with an exact ID":     {profile: "[OWN-01, OWN-17]", want: report.VerdictInconclusive},
		"a SHOULD check in addition":     {profile: "[OWN-01]", runChecks: "OWN-01 TRY-01", want: report.NotCertified},
	} {
		t.Run(name, func(t *testing.T) {
			withCatalogue(t)
			registry.Checks = []registered{checkOf("OWN-01", conformance.ReadOnly, passes), checkOf("OWN-02", conformance.ReadOnly, inapplicable), byID, failing}
			r := evaluateWithoutCluster(t, conformance.Options{Artifacts: t.TempDir(), RunChecks: strings.Fields(c.runChecks)}, c.profile, c.filters)
			gomega.NewWithT(t).Expect(r.Verdict).To(gomega.Equal(c.want), "%q", r.Reasons)
		})
	}
}

func TestTheCheckOfWritesIsNoFault(t *testing.T) {
	withCatalogue(t)
	deletion, writes := aFault(), registered{Check: good(), Kind: conformance.Chaos}
	deletion.Check.Needs = conformance.NeedStandby
	writes.Check.ID, writes.Check.Last = writesCheck, true
	registry.Checks = []registered{deletion, writes}
	s := given{required: []string{"RES-01", writesCheck}}.runner()
	s.plan.traits.Replicas = 1
	g := gomega.NewWithT(t)
	g.Expect(s.inspector.dropInapplicable(conformance.Checks())).To(gomega.Succeed())
	g.Expect(s.results.gaps).To(gomega.ConsistOf(gomega.ContainSubstring("resilience was not tested")))
}

func TestTheFilesOfARunArePrivate(t *testing.T) {
	withCatalogue(t)
	registry.Checks = []registered{checkOf("OWN-01", conformance.ReadOnly, passes)}
	g, artifacts := gomega.NewWithT(t), filepath.Join(t.TempDir(), "artifacts")
	evaluateWithoutCluster(t, conformance.Options{Artifacts: artifacts}, "[OWN-01]", "")
	var names []string
	g.Expect(filepath.Walk(artifacts, func(path string, info fs.FileInfo, err error) error {
		if err == nil && info.Mode().Type() != fs.ModeSymlink {
			names = append(names, info.Name())
			g.Expect(info.Mode().Perm()&0o077).To(gomega.BeZero(), path)
		}
		return err
	})).To(gomega.Succeed())
	g.Expect(names).To(gomega.ContainElements(report.HTMLFile, report.HistoryFile, conformance.TimelineFile))
}
