package conformance

import (
	"cmp"
	_ "embed"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

//go:embed profiles.yaml
var profilesYAML []byte

// listHint ends the error for an unknown check.
const listHint = "`vaultproof certify --list` shows all check IDs"

// Profile is a set of built-in profiles, for [Check].Profiles and NotIn. Combine them with |.
type Profile uint16

const (
	// ProfileSmoke is for fast checks that inject no fault and evaluate no timings. It has no check by default.
	ProfileSmoke Profile = 1 << iota
	// ProfileQuick has the checks that take seconds, the gates and three faults. It has no check by default.
	ProfileQuick
	// ProfileFailover tests whether any Vault, hardened or not, survives restarts and faults. It has no check by default.
	ProfileFailover
	// ProfileAudit only reads. By default it has every ReadOnly check without NeedBootstrap.
	ProfileAudit
	// ProfileCertify has every check by default. The profile vault is the same without the TEN checks.
	ProfileCertify
	// ProfileAny is for a Vault without the vaultproof sidecar, tenants or kind nodes. It has a new check by default.
	// The profile unprivileged is the same without the checks that use ChaosMesh or PrivilegedPods.
	ProfileAny
	// ProfileResilience has the ACT, REH and RES checks by default.
	ProfileResilience
	// ProfileCluster is for an existing cluster, where a run cannot power off nodes or break the key store. It has the
	// ACT and RES checks by default. The profile cluster-unprivileged is derived from it.
	ProfileCluster
	// ProfileTenancy has the TEN checks by default.
	ProfileTenancy
)

var profilesByName = map[string]Profile{
	"smoke": ProfileSmoke, quickProfile: ProfileQuick, failoverProfile: ProfileFailover, auditProfile: ProfileAudit,
	"certify": ProfileCertify, "vault": ProfileCertify, "any": ProfileAny, "unprivileged": ProfileAny,
	"resilience": ProfileResilience, "cluster": ProfileCluster, "cluster-unprivileged": ProfileCluster, "tenancy": ProfileTenancy,
}

// Profiles returns the checks that each built-in profile requires, as globs over check IDs. A glob that starts with
// "!" excludes checks. The result depends on what the registered checks declare.
func Profiles() (map[string][]string, error) {
	profiles, _, err := bounded.Format[map[string][]string]{Name: "built-in"}.Parse("profiles.yaml", profilesYAML)
	if err != nil {
		return nil, err
	}
	for _, c := range Checks() {
		for name, profile := range profilesByName {
			switch {
			case c.NotIn&profile != 0, strings.HasSuffix(name, "unprivileged") && c.Uses&(ChaosMesh|PrivilegedPods) != 0:
				profiles[name] = append(profiles[name], "!"+c.ID)
			case c.Profiles&profile != 0, profile == ProfileAudit && c.auditable():
				profiles[name] = append(profiles[name], c.ID)
			}
		}
	}
	return profiles, nil
}

// DefaultProfile injects every fault, so it applies only on the kind cluster; see [Options.RequireProfile].
const DefaultProfile = "certify"

func (o Options) profile() string { return cmp.Or(o.Profile, DefaultProfile) }

// includable are the built-in profiles that a custom profile can include by name, and thereby inherit their behavior.
var includable = []string{failoverProfile, auditProfile, quickProfile}

// quickProfile injects each fault once, unless the run sets the number of trials.
const quickProfile = "quick"

// SingleTrial reports whether the profile limits the check to one injection. A check that otherwise disrupts every
// pod in turn then disrupts only the active one.
func (r *Case) SingleTrial() bool { return r.session.singleTrial }

// loadProfiles adds the profiles in the file at path to the built-in ones; an empty path adds none. An includable
// profile, and each of the user's that includes it, has that name among its globs.
func loadProfiles(path string, checks []Check) (map[string][]string, error) {
	profiles, err := Profiles()
	if err != nil {
		return nil, err
	}
	included := map[string][]string{}
	for _, name := range includable {
		included[name] = profiles[name]
		profiles[name] = append(slices.Clone(profiles[name]), name)
	}
	if path == "" {
		return profiles, nil
	}
	check := func(s *bounded.Source, own *map[string][]string) error {
		for _, name := range keysByLine(s, *own) {
			// A file may have used one of these names before it was built in.
			if _, taken := profiles[name]; taken && !slices.Contains(includable, name) {
				return s.Errorf(name, "%s is a built-in profile: choose another name", name)
			}
			globs := (*own)[name]
			for i, glob := range globs {
				if members, ok := included[glob]; ok {
					(*own)[name] = slices.Concat((*own)[name], members)
				} else if err := requireMatch(glob, checks); err != nil {
					return s.Errorf(fmt.Sprintf("%s[%d]", name, i), "%q in profile %s: %v", glob, name, err)
				}
			}
			if !includesAny(globs) {
				s.Warnf(name, "profile %s %s", name, includesNone)
			}
		}
		return nil
	}
	own, err := bounded.Format[map[string][]string]{Name: "profiles file", Example: `mine: [ACT-*, "!ACT-05"]`, Check: check}.Load(path)
	if err != nil {
		return nil, err
	}
	maps.Copy(profiles, own)
	return profiles, nil
}

// includesNone is the problem of a list of globs for which includesAny is false.
const includesNone = `includes no check: list the checks to run, or add "*" to run all that are not excluded`

// includesAny reports whether any of the globs is not an exclusion.
func includesAny(globs []string) bool {
	return slices.ContainsFunc(globs, func(glob string) bool { return !strings.HasPrefix(glob, "!") })
}

// requiredByBuiltIn returns the IDs of the given checks that a built-in profile requires.
func requiredByBuiltIn(profile string, checks []Check) ([]string, error) {
	profiles, err := Profiles()
	if err != nil {
		return nil, err
	}
	return requiredByProfile(profiles, profile, checks)
}

// requiredByProfile is like requiredByBuiltIn, but looks up the profile in profiles.
func requiredByProfile(profiles map[string][]string, profile string, checks []Check) ([]string, error) {
	globs, ok := profiles[profile]
	if !ok {
		return nil, fmt.Errorf("unknown profile %q: set --profile to one of %s",
			profile, strings.Join(slices.Sorted(maps.Keys(profiles)), ", "))
	}
	ids, err := match(globs, checks)
	switch {
	case err != nil || len(ids) > 0:
	case !includesAny(globs) && profile != "smoke": // smoke is empty until a check joins it
		err = fmt.Errorf("profile %s %s", profile, includesNone)
	case slices.ContainsFunc(globs, func(glob string) bool { return !strings.HasPrefix(glob, "!") && requireMatch(glob, checks) == nil }):
		err = fmt.Errorf("profile %s excludes every check that it includes: remove an entry that starts with !", profile)
	default:
		err = fmt.Errorf("profile %s requires no check that is compiled into this program: import the packages of its checks", profile)
	}
	return ids, err
}

// chosen returns the IDs that --run-checks selects, or the required IDs if there are no globs.
func chosen(required []string, globs []string, checks []Check) ([]string, error) {
	if len(globs) == 0 {
		return required, nil
	}
	for _, glob := range globs { // a typo must not look like a check that ran
		if err := requireMatch(glob, checks); err != nil {
			return nil, fmt.Errorf("--run-checks %s: %w", glob, err)
		}
	}
	ids, err := match(globs, checks)
	switch list := strings.Join(globs, ","); {
	case err != nil || len(ids) > 0:
	case !includesAny(globs):
		err = fmt.Errorf("--run-checks %s %s", list, includesNone)
	default:
		err = fmt.Errorf("--run-checks %s excludes every check that it includes: remove an entry that starts with !", list)
	}
	return ids, err
}

// writesCheck verifies that the faults of a run lost no write. It injects none itself.
const writesCheck = "RES-10"

// selectWritesCheck adds that check to a selection with a fault, unless the profile or the selection excludes it.
func (s *session) selectWritesCheck() {
	if slices.Contains(s.required, writesCheck) && !slices.Contains(s.selected, writesCheck) &&
		slices.ContainsFunc(s.selected, isLoadedFault) {
		s.selected, _ = match(append(slices.Clone(s.opts.RunChecks), writesCheck), Checks()) // the globs are valid
		s.writesImplied = true
	}
}

// isLoadedFault reports whether a check injects a fault while the load runs.
func isLoadedFault(id string) bool { return isChaos(id) && lookup(id).injectsFault() }

// requireMatch returns an error if a glob, including an exclusion, matches no check.
func requireMatch(glob string, checks []Check) error {
	ids, err := match([]string{strings.TrimPrefix(glob, "!")}, checks)
	if err == nil && len(ids) == 0 {
		err = errors.New("no check matches: " + listHint)
	}
	return err
}

// match returns the IDs that match any of the globs and none of the exclusions ("!"), ignoring case.
func match(globs []string, checks []Check) ([]string, error) {
	var ids []string
	for _, c := range checks {
		in, out := false, false
		for _, g := range globs {
			glob, excludes := strings.CutPrefix(g, "!")
			hit, err := path.Match(strings.ToUpper(bounded.Trim(glob)), c.ID)
			if err != nil {
				return nil, fmt.Errorf("%q is not a valid pattern of check IDs, such as ACT-*: %w", g, err)
			}
			in = in || hit && !excludes
			out = out || hit && excludes
		}
		if in && !out {
			ids = append(ids, c.ID)
		}
	}
	return ids, nil
}

func idsOf(checks []Check) []string {
	ids := make([]string, 0, len(checks))
	for _, c := range checks {
		ids = append(ids, c.ID)
	}
	return ids
}

// Faults returns the sorted subset of ids whose checks inject a fault.
func Faults(ids []string) []string {
	var faults []string
	for _, c := range catalogue {
		if slices.Contains(ids, c.check.ID) && (c.kind == Chaos || c.injectsFault()) {
			faults = append(faults, c.check.ID)
		}
	}
	slices.Sort(faults)
	if len(faults) > 1 { // it only accompanies the others
		return slices.DeleteFunc(faults, func(id string) bool { return id == writesCheck })
	}
	return faults
}

// refuseFaults returns an error if --run-checks selects a fault in the profile smoke, which must not inject any.
func refuseFaults(profile string, selected []string) error {
	faults := Faults(selected)
	if profile != "smoke" || len(faults) == 0 {
		return nil
	}
	return fmt.Errorf("profile smoke injects no fault, but --run-checks selects %s: "+
		"remove that from --run-checks, or use a profile with faults, as `vaultproof failover` does", strings.Join(faults, ", "))
}
