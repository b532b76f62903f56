package run

import (
	"cmp"
	_ "embed"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
)

//go:embed profiles.yaml
var profilesYAML []byte

// listHint ends the error for an unknown check.
const listHint = "`vaultproof certify --list` shows all check IDs"

var profilesByName = map[string]conformance.Profile{
	"smoke": conformance.ProfileSmoke, quickProfile: conformance.ProfileQuick,
	failoverProfile: conformance.ProfileFailover, auditProfile: conformance.ProfileAudit,
	"certify": conformance.ProfileCertify, "vault": conformance.ProfileCertify,
	"any": conformance.ProfileAny, "unprivileged": conformance.ProfileAny,
	"resilience": conformance.ProfileResilience, "cluster": conformance.ProfileCluster,
	"cluster-unprivileged": conformance.ProfileCluster, "tenancy": conformance.ProfileTenancy,
}

// Profiles returns the checks that each built-in profile requires, as globs over check IDs. A glob that starts with
// "!" excludes checks. The result depends on what the registered checks declare.
func Profiles() (map[string][]string, error) {
	profiles, _, err := bounded.Format[map[string][]string]{Name: "built-in"}.Parse("profiles.yaml", profilesYAML)
	if err != nil {
		return nil, err
	}
	for _, c := range conformance.Checks() {
		for name, profile := range profilesByName {
			switch {
			case c.NotIn&profile != 0, strings.HasSuffix(name, "unprivileged") && c.Uses&(conformance.ChaosMesh|conformance.PrivilegedPods) != 0:
				profiles[name] = append(profiles[name], "!"+c.ID)
			case c.Profiles&profile != 0, profile == conformance.ProfileAudit && auditable(c):
				profiles[name] = append(profiles[name], c.ID)
			}
		}
	}
	return profiles, nil
}

// DefaultProfile injects every fault, so it applies only on the kind cluster; see [RequireProfile].
const DefaultProfile = "certify"

func profileOf(o conformance.Options) string { return cmp.Or(o.Profile, DefaultProfile) }

// includable are the built-in profiles that a custom profile can include by name, and thereby inherit their behavior.
var includable = []string{failoverProfile, auditProfile, quickProfile}

// quickProfile injects each fault once, unless the run sets the number of trials.
const quickProfile = "quick"

// loadProfiles adds the profiles in the file at path to the built-in ones; an empty path adds none. An includable
// profile, and each of the user's that includes it, has that name among its globs.
func loadProfiles(path string, checks []conformance.Check) (map[string][]string, error) {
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
				members, isProfile := included[glob]
				entry, err := fmt.Sprintf("%s[%d]", name, i), requireMatch(glob, checks)
				switch {
				case isProfile:
					(*own)[name] = slices.Concat((*own)[name], members)
				case isRemoved(err):
					s.Warnf(entry, "delete %q from profile %s, because %v", glob, name, err)
				case err != nil:
					return s.Errorf(entry, "%q in profile %s: %v", glob, name, err)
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
func requiredByBuiltIn(profile string, checks []conformance.Check) ([]string, error) {
	profiles, err := Profiles()
	if err != nil {
		return nil, err
	}
	return requiredByProfile(profiles, profile, checks)
}

// requiredByProfile is like requiredByBuiltIn, but looks up the profile in profiles.
func requiredByProfile(profiles map[string][]string, profile string, checks []conformance.Check) ([]string, error) {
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
	case slices.ContainsFunc(globs, func(glob string) bool { return !strings.HasPrefix(glob, "!") && isRemoved(requireMatch(glob, checks)) }):
		err = fmt.Errorf("profile %s includes only checks that were removed: %s", profile, listHint)
	default:
		err = fmt.Errorf("profile %s requires no check that is compiled into this program: import the packages of its checks", profile)
	}
	return ids, err
}

// chosen returns the IDs that --run-checks selects, or the required IDs if there are no globs.
func chosen(required []string, globs []string, checks []conformance.Check) ([]string, error) {
	if len(globs) == 0 {
		return required, nil
	}
	for _, glob := range globs { // a typo must not look like a check that ran
		err := requireMatch(glob, checks)
		excludesRemoved := strings.HasPrefix(glob, "!") && isRemoved(err)
		if err != nil && !excludesRemoved {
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
func (pl *planner) selectWritesCheck() {
	if slices.Contains(pl.required, writesCheck) && !pl.selects(writesCheck) &&
		slices.ContainsFunc(pl.selected, isLoadedFault) {
		pl.selected, _ = match(slices.Concat(pl.selected, pl.opts.RunChecks, []string{writesCheck}), conformance.Checks()) // all are valid
		pl.writesImplied = true
	}
}

// removedError is the error for a glob that matches only checks that were removed.
type removedError struct{ id string }

func (e removedError) Error() string { return report.Removal(e.id) }

func isRemoved(err error) bool {
	_, removed := errors.AsType[removedError](err)
	return removed
}

// requireMatch returns an error if a glob, including an exclusion, matches no check.
func requireMatch(glob string, checks []conformance.Check) error {
	globs := []string{strings.TrimPrefix(glob, "!")}
	ids, err := match(globs, checks)
	if err != nil || len(ids) > 0 {
		return err
	}
	for _, id := range slices.Sorted(maps.Keys(report.RemovedChecks)) {
		ids, _ = match(globs, []conformance.Check{{ID: id}}) // an invalid glob matches nothing
		if len(ids) > 0 {
			return removedError{id}
		}
	}
	return errors.New("no check matches: " + listHint)
}

// match returns the IDs that match any of the globs and none of the exclusions ("!"), ignoring case.
func match(globs []string, checks []conformance.Check) ([]string, error) {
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

// Faults returns the sorted subset of ids whose checks inject a fault.
func Faults(ids []string) []string {
	var faults []string
	for _, c := range registry.Checks {
		if slices.Contains(ids, c.Check.ID) && (c.Kind == conformance.Chaos || c.InjectsFault()) {
			faults = append(faults, c.Check.ID)
		}
	}
	slices.Sort(faults)
	if len(faults) > 1 { // it only accompanies the others
		return slices.DeleteFunc(faults, func(id string) bool { return id == writesCheck })
	}
	return faults
}

// FaultsOfAnyCluster returns those of [Faults] that do not require the kind cluster.
func FaultsOfAnyCluster(ids []string) []string {
	return slices.DeleteFunc(Faults(ids), func(id string) bool { return lookup(id).Check.Uses&conformance.KindCluster != 0 })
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

// Listed returns the checks that List prints: those that RunChecks or an explicit --profile selects, or else all.
func Listed(o conformance.Options) ([]conformance.Check, error) {
	if err := checkFiles(o); err != nil {
		return nil, err
	}
	ids, err := chosen(idsOf(conformance.Checks()), o.RunChecks, conformance.Checks())
	if o.ListProfile && len(o.RunChecks) == 0 {
		ids, err = Selected(o)
	}
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(conformance.Checks(), func(c conformance.Check) bool { return !slices.Contains(ids, c.ID) }), nil
}

func printList(o conformance.Options) error {
	checks, err := Listed(o)
	if err != nil {
		return err
	}
	out := tabwriter.NewWriter(o.Out, 0, 4, 2, ' ', 0)
	fmt.Fprintln(out, "ID\tLEVEL\tAREA\tEFFECT\tASSERTION")
	for _, c := range checks {
		fmt.Fprintf(out, "%s\t%s\t%s\t%s\t%s\n", c.ID, c.Level, c.Area, c.Effect(), c.Assertion)
	}
	if err := out.Flush(); err != nil {
		return fmt.Errorf("listing the checks: %w", err)
	}
	return nil
}
