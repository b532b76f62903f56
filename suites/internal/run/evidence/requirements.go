package evidence

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// Demand lists a gate's requirements for evidence, in addition to a passing result. Empty fields are not checked.
type Demand struct {
	// Profile is the required profile, such as certify or upgrade check. Only From or To makes it optional.
	Profile string
	// Faults are the checks with which that profile injects faults on any cluster. Not all apply to every Vault, but
	// two of them must have a result, and none may have been left out.
	Faults []string
	// From and To are the versions of an upgrade.
	From, To string
	// Digest is the digest of an image that the evidence must cover, such as sha256:….
	Digest string
	// MaxAge is the maximum age of the evidence.
	MaxAge time.Duration
}

// maxClockSkew is how far the clock of the evidence's producer may be ahead.
const maxClockSkew = 5 * time.Minute

// Check returns an error if no evidence could meet the requirements, or if that of any run would.
func (d Demand) Check() error {
	if d.Profile == "" && d.From == "" && d.To == "" {
		return errors.New("--profile is required, because a run without faults also produces evidence: " +
			`pass the profile that must have run, such as --profile certify or --profile "upgrade gate"`)
	}
	for _, v := range []struct{ flag, value string }{{"from", d.From}, {"to", d.To}} {
		if _, err := version.ParseGeneric(v.value); v.value != "" && err != nil {
			return fmt.Errorf("invalid --%s %s: must be a version such as 2.0.4 (use --digest to specify an image)", v.flag, v.value)
		}
	}
	if (d.From != "" || d.To != "") && d.Profile != "" && !strings.HasPrefix(d.Profile, "upgrade ") {
		return fmt.Errorf("--from and --to apply only to upgrades, and --profile %s is not an upgrade: omit --profile, or --from and --to", d.Profile)
	}
	return nil
}

// upgradePattern matches the About field of upgrade evidence.
var upgradePattern = regexp.MustCompile(`^(upgrade [a-z]+) from (.+) to (.+)$`)

const (
	gateProfile, checkProfile = "upgrade gate", "upgrade check"
	// configurationCheck passes only if the gate has checked the running Vault.
	configurationCheck = "configuration"
)

// Profile returns the profile that ran. from and to are empty unless it was an upgrade.
func (c *Claim) Profile() (profile, from, to string) {
	profile = strings.TrimPrefix(c.About, "vaultproof ")
	if found := upgradePattern.FindStringSubmatch(profile); found != nil {
		return found[1], found[2], found[3]
	}
	return profile, "", ""
}

// tested reports whether a check passed, or has an accepted failure.
func (c *Claim) tested(check string) bool {
	return slices.Contains(c.Passed, check) || slices.Contains(c.Warned, check)
}

// Meets returns an error if the evidence fails a requirement. The message continues a sentence about the evidence.
func (c *Claim) Meets(d Demand, now time.Time) error {
	profile, from, to := c.Profile()
	age := now.Sub(c.Run.Ended)
	unrehearsed := profile == gateProfile && !c.tested(report.RehearseNewID)
	onlyChecked := unrehearsed && from != to
	// A gate that keeps the version needs no rehearsal, so it also counts as a check if it ran one.
	if onlyChecked || unrehearsed && d.Profile == checkProfile && slices.Contains(c.Passed, configurationCheck) {
		profile = checkProfile
	}
	injected := slices.DeleteFunc(slices.Clone(d.Faults), func(id string) bool { return !c.tested(id) })
	leftOut := slices.IndexFunc(c.Run.LeftOut, func(group report.LeftOut) bool {
		return slices.ContainsFunc(group.Checks, func(id string) bool { return slices.Contains(d.Faults, id) })
	})
	switch {
	case !c.Certifies():
		return fmt.Errorf("does not certify Vault: its result is %s", c.Result)
	case d.Digest != "" && !c.Covers(d.Digest):
		return fmt.Errorf("does not cover image %s", d.Digest)
	case d.Profile == gateProfile && onlyChecked:
		return fmt.Errorf("is for a gate that did not rehearse the upgrade: run it without --check-only, "+
			"or require --profile %q", checkProfile)
	case d.Profile != "" && d.Profile != profile:
		return fmt.Errorf("is for profile %s, but %s is required", profile, d.Profile)
	case c.Run.Scope != "" && len(injected) < min(2, len(d.Faults)):
		return fmt.Errorf("is for a run that injected %s of the faults of profile %s: "+
			"repeat it with the built-in profile, on a Vault to which its faults apply", []string{"none", "only one"}[len(injected)], profile)
	case leftOut >= 0: // earlier releases certified such a run
		return fmt.Errorf("is for a run that left out %s (%s): only a run with those faults certifies Vault, and they "+
			"require Chaos Mesh and the roles that `vaultproof setup failover --chaos-mesh` prints",
			strings.Join(c.Run.LeftOut[leftOut].Checks, ", "), c.Run.LeftOut[leftOut].Reason)
	case (d.From != "" || d.To != "") && from == "":
		return fmt.Errorf("is for profile %s, but evidence of an upgrade is required", profile)
	case d.From != "" && !sameVersion(d.From, from):
		return fmt.Errorf("is for an upgrade from %s, not from %s", from, d.From)
	case d.To != "" && !sameVersion(d.To, to):
		return fmt.Errorf("is for an upgrade to %s, not to %s", to, d.To)
	case d.MaxAge == 0:
		return nil
	case c.Run.Ended.IsZero():
		return errors.New("has no timestamp, so its age is unknown")
	case age > d.MaxAge:
		return fmt.Errorf("is %s old, but the maximum age is %s", age.Round(time.Second), d.MaxAge)
	case age < -maxClockSkew:
		return fmt.Errorf("is dated %s, which is in the future: check the system clocks", c.Run.Ended.Format(time.RFC3339))
	}
	return nil
}

// sameVersion reports whether two strings are the same version, ignoring the edition (+ent). A release candidate
// differs from the release.
func sameVersion(a, b string) bool {
	one, err := parse(a)
	if err != nil {
		return a == b
	}
	other, err := parse(b)
	return err == nil && !one.LessThan(other) && !other.LessThan(one)
}

func parse(text string) (*version.Version, error) {
	if v, err := version.ParseSemantic(text); err == nil {
		return v, nil
	}
	return version.ParseGeneric(text)
}
