package behavior

import (
	"maps"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// scope has the paths of the mount and the role that a probe tests. Each may be empty.
type scope struct{ mount, role string }

// checklist has every mount and role that was found, with the reason why it was not compared, or "" if it was.
type checklist struct{ mounts, roles map[string]string }

// The reasons that a mount or a role has until a more specific one is known.
const (
	notSampled     = "not in the sample"
	nothingToProbe = "the mount has no role, user or key to probe"
	noProbe        = "no probe can be derived from the role's settings"
)

// maxNamed limits the mounts and roles that are named with one reason. The coverage has all of them.
const maxNamed = 40

func (c checklist) clone() checklist { return checklist{maps.Clone(c.mounts), maps.Clone(c.roles)} }

// explain sets the reason of a mount and a role, unless they were compared. An empty reason marks them as compared.
func (c checklist) explain(s scope, why string) {
	if c.mounts[s.mount] != "" {
		c.mounts[s.mount] = why
	}
	if c.roles[s.role] != "" {
		c.roles[s.role] = why
	}
}

func (c checklist) coverage() report.UpgradeCoverage {
	count := func(objects map[string]string) report.ComparedObjects {
		reasons := maps.Clone(objects)
		maps.DeleteFunc(reasons, func(_, why string) bool { return why == "" })
		return report.ComparedObjects{
			Compared: len(objects) - len(reasons), NotCompared: slices.Sorted(maps.Keys(reasons)), Reasons: reasons,
		}
	}
	return report.UpgradeCoverage{Mounts: count(c.mounts), Roles: count(c.roles)}
}

// omissionsOf groups the mounts and roles that were not compared by their reason.
func omissionsOf(coverage report.UpgradeCoverage) (all []Omission) {
	paths := map[string][]string{}
	for _, objects := range []report.ComparedObjects{coverage.Mounts, coverage.Roles} {
		for _, path := range objects.NotCompared {
			paths[objects.Reasons[path]] = append(paths[objects.Reasons[path]], path)
		}
	}
	for _, why := range slices.Sorted(maps.Keys(paths)) {
		all = append(all, Omission{What: english.ListFirst(paths[why], maxNamed), Why: why})
	}
	return all
}
