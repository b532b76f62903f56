package suites

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/run"
)

// shapes are the ways in which teams run Vault. Those with TLS are here too, because more faults applied to them.
var shapes = map[string]target.Traits{
	"chart-kms":          {Storage: "raft", Replicas: 3, ActiveRoute: true, Plaintext: true, Seal: "transit", Unsealing: target.UnsealDeclared},
	"chart-kms-tls":      {Storage: "raft", Replicas: 3, ActiveRoute: true, Seal: "transit", Unsealing: target.UnsealDeclared},
	"chart-kms-mesh":     {Storage: "raft", Replicas: 3, ActiveRoute: true, Plaintext: true, Mesh: "istio", Seal: "transit", Unsealing: target.UnsealDeclared},
	"chart-manual":       {Storage: "raft", Replicas: 3, ActiveRoute: true, Plaintext: true, Seal: "shamir", Unsealing: target.UnsealManual},
	"chart-script":       {Storage: "raft", Replicas: 3, ActiveRoute: true, Plaintext: true, Seal: "shamir", Unsealing: target.UnsealInferred},
	"chart-tls":          {Storage: "raft", Replicas: 5, ActiveRoute: true, Seal: "shamir", Unsealing: target.UnsealInferred},
	"single":             {Storage: "raft", Replicas: 1, Plaintext: true, Seal: "transit", Unsealing: target.UnsealDeclared},
	"single-tls":         {Storage: "file", Replicas: 1, Standalone: true, Seal: "transit", Unsealing: target.UnsealDeclared},
	"single-deployment":  {Storage: "file", Replicas: 1, Standalone: true, Deployment: true, Seal: "transit", Unsealing: target.UnsealDeclared},
	"external":           {Storage: "postgresql", Replicas: 3, Plaintext: true, Seal: "transit", Unsealing: target.UnsealDeclared},
	"external-tls":       {Storage: "postgresql", Replicas: 3, Seal: "transit", Unsealing: target.UnsealDeclared},
	"operator":           {Storage: "raft", Replicas: 3, Seal: "shamir", Unsealing: target.UnsealDeclared},
	"the-hardened-stack": {Storage: "raft", Replicas: 3, ActiveRoute: true, Fence: true, Bootstrap: true, Seal: "shamir", Unsealing: target.UnsealDeclared},
}

func planOf(t *testing.T, o conformance.Options, shape string) (plan run.Plan, ids []string) {
	t.Helper()
	traits, known := shapes[shape]
	traits.Version, traits.Zones = "1.21.4", 3
	plan, err := run.PlanFor(o, run.Clients{}, traits)
	if err != nil || !known {
		t.Fatalf("shape %s, profile %s: %v", shape, o.Profile, err)
	}
	for _, d := range plan.Disruptions {
		ids = append(ids, d.Check)
	}
	return plan, ids
}

// A fault that a profile gains reaches scheduled runs, so it must be deliberate.
func TestDisruptionsOfEachProfile(t *testing.T) {
	recorded, err := os.ReadFile("testdata/disruptions.txt")
	if err != nil {
		t.Fatal(err)
	}
	compared := map[string]bool{}
	for line := range strings.Lines(string(recorded)) {
		fields := strings.Fields(line)
		if fields[0] == "#" {
			continue
		}
		compared[fields[0]] = true
		options := conformance.Options{Profile: fields[1], ReplaceVolume: true, RenewCertificate: true, RestartOnlyPod: true}
		if _, got := planOf(t, options, fields[0]); !slices.Equal(got, fields[2:]) {
			t.Errorf("shape %s, profile %s disrupts with %v, want %v: list the change in the changelog, and update the file",
				fields[0], fields[1], got, fields[2:])
		}
	}
	if len(compared) != len(shapes) {
		t.Errorf("compared %d of %d shapes", len(compared), len(shapes))
	}
}

func TestAProfileInjectsTheSameFaultsInEveryCluster(t *testing.T) {
	profiles, err := run.Profiles()
	gomega.NewWithT(t).Expect(err).NotTo(gomega.HaveOccurred())
	var exceptions []string
	for _, c := range conformance.Checks() {
		if c.ExactIDOnly || c.Uses&conformance.KindCluster != 0 {
			exceptions = append(exceptions, c.ID)
		}
	}
	for profile := range profiles {
		for shape := range shapes {
			_, outside := planOf(t, conformance.Options{Profile: profile, TestNamespace: "uid"}, shape)
			_, onKind := planOf(t, conformance.Options{Profile: profile, KindCluster: "vaultproof"}, shape)
			onKind = slices.DeleteFunc(onKind, func(id string) bool { return slices.Contains(exceptions, id) })
			if !slices.Equal(outside, onKind) {
				t.Errorf("shape %s, profile %s: %v outside kind, and %v on it", shape, profile, outside, onKind)
			}
		}
	}
}

func TestFailoverDisruptsEveryShape(t *testing.T) {
	const (
		rehearsal = "REH-01 REH-04 REH-05 REH-06 "
		raft      = "ACT-05 ACT-07 ACT-08 " + rehearsal + "RES-01 RES-02 RES-03 RES-05 RES-06 RES-07 RES-08 RES-11"
	)
	for shape, want := range map[string]string{
		"chart-kms": raft, "chart-kms-mesh": raft, "chart-script": raft, "chart-tls": raft, "chart-manual": "",
		"single": "RES-08 RES-14 RES-15", "single-deployment": "RES-08 RES-14 RES-15",
		"external": "ACT-08 " + rehearsal + "RES-01 RES-02 RES-06 RES-08 RES-11 RES-15",
		"operator": strings.TrimPrefix(raft, "ACT-05 ACT-07 "),
	} {
		if _, got := planOf(t, conformance.Options{Profile: "failover", RestartOnlyPod: true}, shape); strings.Join(got, " ") != want {
			t.Errorf("%s: %v, want %s; if users of the profile failover should get that, update this test", shape, got, want)
		}
	}
	_, onKind := planOf(t, conformance.Options{Profile: "failover", KindCluster: "vaultproof"}, "chart-kms")
	for _, id := range []string{"RES-04", "ACT-06", "RES-16"} {
		if !slices.Contains(onKind, id) {
			t.Errorf("on the kind cluster %s does not run", id)
		}
	}
}

func TestOnlyItsIDSelectsTheDegradedPodOutsideKind(t *testing.T) {
	for name, c := range map[string]struct {
		options conformance.Options
		want    bool
	}{
		"the profile failover": {conformance.Options{Profile: "failover"}, false},
		"the profile certify":  {conformance.Options{Profile: "certify"}, false},
		"a pattern":            {conformance.Options{Profile: "failover", RunChecks: []string{"RES-1*"}}, false},
		"its ID":               {conformance.Options{Profile: "failover", RunChecks: []string{"RES-17"}}, true},
		"certify on kind":      {conformance.Options{Profile: "certify", KindCluster: "vaultproof"}, true},
		"quick on kind":        {conformance.Options{Profile: "quick", KindCluster: "vaultproof"}, false},
	} {
		for _, shape := range []string{"the-hardened-stack", "chart-kms"} {
			_, ids := planOf(t, c.options, shape)
			if slices.Contains(ids, "RES-17") != c.want {
				t.Errorf("%s, shape %s: the faults are %v; want RES-17: %t", name, shape, ids, c.want)
			}
		}
	}
}

func TestOwnProfilesAndFailover(t *testing.T) {
	for text, want := range map[string]string{
		`failover: [RES-01, RES-08]`:                       "RES-08", // written before the name was built in: it wins
		`mine: ["RES-0*", RES-14]`:                         "RES-08 RES-14",
		`mine: [failover, "!RES-08", "!RES-15"]`:           "RES-14",
		"failover: [TLS-*]\nmine: [failover, \"!RES-1*\"]": "RES-08",
	} {
		file := filepath.Join(t.TempDir(), "profiles.yaml")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		o := conformance.Options{Profile: "failover", Profiles: file, RestartOnlyPod: true}
		if strings.Contains(text, "mine") {
			o.Profile = "mine"
		} else if ids, err := run.Selected(o); err != nil || strings.Join(ids, " ") != "RES-01 RES-08" {
			t.Errorf("%s selects %v (%v)", text, ids, err)
		}
		if _, got := planOf(t, o, "single"); strings.Join(got, " ") != want {
			t.Errorf("%s: %v, want %q", text, got, want)
		}
	}
}

func TestSmokeRefusesEveryFault(t *testing.T) {
	for _, c := range conformance.Checks() {
		_, err := run.Selected(conformance.Options{Profile: "smoke", RunChecks: []string{c.ID}})
		if c.Breaks != "" && (err == nil || !strings.Contains(err.Error(), c.ID)) {
			t.Errorf("-profile smoke -run-checks %s: %v, want it refused", c.ID, err)
		}
		if (c.Restarts != "" || c.Concurrency == conformance.ReadOnly) && err != nil {
			t.Errorf("-profile smoke -run-checks %s: %v", c.ID, err)
		}
	}
}

// A stack from `vaultproof deploy` is the user's production Vault.
func TestPlanListsOnlyTheLastingEffectsThatHappen(t *testing.T) {
	const volume, certificate, salt, gap = "data volume", "private key", "new salt", "audit file lacks"
	for name, c := range map[string]struct {
		options conformance.Options
		want    []string
	}{
		"the user's cluster":  {conformance.Options{Profile: "vault", Yes: true}, []string{gap}},
		"--replace-volume":    {conformance.Options{Profile: "vault", ReplaceVolume: true}, []string{volume, gap}},
		"--renew-certificate": {conformance.Options{Profile: "vault", RenewCertificate: true}, []string{certificate, gap}},
		"the kind cluster":    {conformance.Options{Profile: "vault", KindCluster: "vaultproof"}, []string{volume, certificate, salt, gap}},
		"other checks":        {conformance.Options{Profile: "failover", ReplaceVolume: true}, nil},
	} {
		plan, disrupting := planOf(t, c.options, "the-hardened-stack")
		for _, effect := range []string{volume, certificate, salt, gap} {
			if listed := strings.Contains(strings.Join(plan.Lasting, "\n"), effect); listed != slices.Contains(c.want, effect) {
				t.Errorf("%s: the plan lists %q: %t", name, effect, listed)
			}
		}
		for id, effect := range map[string]string{"REH-02": volume, "TLS-10": certificate} {
			if slices.Contains(disrupting, id) != slices.Contains(c.want, effect) {
				t.Errorf("%s: the disruptions %v disagree with the lasting effects about %s", name, disrupting, id)
			}
		}
		omits := strings.Contains(strings.Join(plan.Notes, "\n"), "OPS-01 omits")
		if omits != (slices.Contains(c.want, gap) && !slices.Contains(c.want, salt)) {
			t.Errorf("%s: the plan reports that OPS-01 omits a step: %t", name, omits)
		}
	}
}

func TestPlanCountsTheSameChecksAsTheRun(t *testing.T) {
	g, opts := gomega.NewWithT(t), conformance.Options{Profile: "failover"}
	selected, err := run.Selected(opts)
	g.Expect(err).NotTo(gomega.HaveOccurred())
	plan, _ := planOf(t, opts, "chart-kms")
	g.Expect(plan.Checks).To(gomega.BeNumerically("<", len(selected)))
	var out strings.Builder
	g.Expect(plan.Print(&out)).To(gomega.Succeed())
	g.Expect(out.String()).To(gomega.ContainSubstring("%d checks, of which %d would run", len(selected), plan.Checks))
}
