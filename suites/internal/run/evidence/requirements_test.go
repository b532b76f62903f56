package evidence

import (
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestMeets(t *testing.T) {
	made := time.Date(2026, 12, 1, 10, 0, 0, 0, time.UTC)
	claim := func(about string) *Claim {
		return &Claim{Result: Passed, About: "vaultproof " + about, Subjects: []Subject{{"vault", someDigest}}, Run: Run{Ended: made}}
	}
	smoke, certified, upgrade := claim("smoke"), claim("certify"), claim("upgrade check from 1.21.1+ent to 2.0.4")
	failed, timeless := claim("certify"), claim("certify")
	failed.Result, timeless.Run.Ended = Failed, time.Time{}
	checked, gated := claim("upgrade gate from 1.21.1 to 2.0.4"), claim("upgrade gate from 1.21.1 to 2.0.4")
	gated.Warned = []string{"rehearse-new"}
	linted, sameVersion := claim("upgrade gate from 2.0.4 to 2.0.4"), claim("upgrade gate from 2.0.4 to 2.0.4")
	sameVersion.Passed = []string{"configuration"}
	faultless, disrupted := claim("quick"), claim("quick")
	faultless.Run.Scope, faultless.Passed = "1 of 4 promises verified", []string{"ACT-01"}
	disrupted.Run.Scope, disrupted.Passed = "4 of 4 promises verified", []string{"ACT-01", "RES-02", "RES-03"}
	oneFault, notOnKind, noChaosMesh := *disrupted, *disrupted, *disrupted
	oneFault.Passed = []string{"ACT-01", "RES-03"}
	notOnKind.Run.LeftOut = []report.LeftOut{{Checks: []string{"RES-04"}, Reason: "not kind"}}
	noChaosMesh.Run.LeftOut = []report.LeftOut{{Checks: []string{"RES-05"}, Reason: "no Chaos Mesh"}}
	quick := Demand{Profile: "quick", Faults: []string{"RES-02", "RES-03", "RES-05"}}
	for name, c := range map[string]struct {
		*Claim
		Demand
		want string // in the error
	}{
		"only a profile":       {smoke, Demand{Profile: "smoke"}, ""},
		"two faults":           {disrupted, quick, ""},
		"one fault":            {&oneFault, quick, "injected only one of the faults"},
		"not on kind":          {&notOnKind, quick, ""},
		"without Chaos Mesh":   {&noChaosMesh, quick, "left out RES-05 (no Chaos Mesh)"},
		"no fault":             {faultless, quick, "injected none of the faults of profile quick"},
		"a gate":               {gated, Demand{Profile: "upgrade gate"}, ""},
		"a gate of manifests":  {linted, Demand{Profile: "upgrade gate"}, ""},
		"manifests as a check": {linted, Demand{Profile: "upgrade check"}, "but upgrade check is required"},
		"one version, a check": {sameVersion, Demand{Profile: "upgrade check"}, ""},
		"one version, a gate":  {sameVersion, Demand{Profile: "upgrade gate"}, ""},
		"no rehearsal":         {checked, Demand{Profile: "upgrade gate"}, "did not rehearse the upgrade"},
		"a gate as a check":    {checked, Demand{Profile: "upgrade check"}, ""},
		"all of a run":         {certified, Demand{Profile: "certify", Digest: someDigest, MaxAge: 24 * time.Hour}, ""},
		"all of an upgrade":    {upgrade, Demand{Profile: "upgrade check", From: "1.21.1", To: "2.0.4", MaxAge: 24 * time.Hour}, ""},
		"not certified":        {failed, Demand{}, "does not certify Vault: its result is FAILED"},
		"another image":        {certified, Demand{Digest: "sha256:00"}, "does not cover image sha256:00"},
		"a lighter profile":    {smoke, Demand{Profile: "certify"}, "for profile smoke, but certify is required"},
		"an upgrade":           {upgrade, Demand{Profile: "certify"}, "for profile upgrade check, but certify"},
		"no upgrade":           {certified, Demand{To: "2.0.4"}, "for profile certify, but evidence of an upgrade"},
		"from another version": {upgrade, Demand{From: "1.20.4"}, "from 1.21.1+ent, not from 1.20.4"},
		"to another version":   {upgrade, Demand{To: "2.0.5"}, "to 2.0.4, not to 2.0.5"},
		"to a candidate":       {upgrade, Demand{To: "2.0.4-rc1"}, "to 2.0.4, not to 2.0.4-rc1"},
		"too old":              {certified, Demand{MaxAge: time.Hour}, "2h0m0s old, but the maximum age is 1h0m0s"},
		"no timestamp":         {timeless, Demand{MaxAge: time.Hour}, "has no timestamp"},
	} {
		testutil.WantError(t, name, c.Meets(c.Demand, made.Add(2*time.Hour)), c.want)
	}
	if err := certified.Meets(Demand{MaxAge: time.Hour}, made.Add(-time.Hour)); err == nil || !strings.Contains(err.Error(), "in the future") {
		t.Errorf("from the future: %v", err)
	}
	if err := certified.Meets(Demand{MaxAge: time.Hour}, made.Add(-time.Minute)); err != nil {
		t.Errorf("with a clock that is a minute ahead: %v", err)
	}
}

func TestUnsatisfiableRequirements(t *testing.T) {
	for want, d := range map[string]Demand{
		"--to hashicorp/vault:2.0.4: must be a version": {To: "hashicorp/vault:2.0.4"},
		"--profile is required":                         {Digest: someDigest, MaxAge: time.Hour},
		"--from latest: must be a version":              {From: "latest"},
		"--profile certify is not an upgrade":           {Profile: "certify", To: "2.0.4"},
	} {
		if err := d.Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", d, err, want)
		}
	}
}
