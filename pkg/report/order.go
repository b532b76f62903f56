package report

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// areas is the display order of the areas, from a Vault's initialization to its daily operation. Other areas follow by
// name.
var areas = []string{"bootstrap", "isolation", "tls", "routing", "tenancy", "resilience", "upgrade", "ops"}

func areaRank(area string) int {
	if i := slices.Index(areas, area); i >= 0 {
		return i
	}
	return len(areas)
}

// inOrder returns the checks sorted by area and ID.
func inOrder(checks []Check) []Check {
	sorted := slices.Clone(checks)
	slices.SortStableFunc(sorted, func(a, b Check) int {
		return cmp.Or(
			cmp.Compare(areaRank(a.Area), areaRank(b.Area)),
			cmp.Compare(a.Area, b.Area),
			cmp.Compare(a.ID, b.ID),
		)
	})
	return sorted
}

// compareChecks orders the IDs of checks that inject faults. The resilience checks come first, because they measure
// the common failures: the loss of a pod, a node or a zone.
func compareChecks(a, b string) int {
	return cmp.Or(trueFirst(strings.HasPrefix(a, "RES-"), strings.HasPrefix(b, "RES-")), cmp.Compare(a, b))
}

// inTime returns the faults in the order in which they were injected.
func inTime(faults []Fault) []Fault {
	sorted := slices.Clone(faults)
	slices.SortStableFunc(sorted, func(a, b Fault) int {
		return cmp.Or(a.InjectedAt.Compare(b.InjectedAt), cmp.Compare(a.ID, b.ID))
	})
	return sorted
}

// sortedIDs returns the IDs sorted and deduplicated. The result is never nil.
func sortedIDs(ids []string) []string {
	sorted := append([]string{}, ids...)
	slices.Sort(sorted)
	return slices.Compact(sorted)
}

// groupBy groups the items that have the same key, in the order of their first appearance. No group is empty.
func groupBy[T any, K comparable](all []T, key func(T) K) (groups [][]T) {
	index := map[K]int{}
	for _, one := range all {
		i, known := index[key(one)]
		if !known {
			i, groups = len(groups), append(groups, nil)
			index[key(one)] = i
		}
		groups[i] = append(groups[i], one)
	}
	return groups
}

func byArea(checks []Check) [][]Check { return groupBy(checks, func(c Check) string { return c.Area }) }

// byCount returns the texts with the highest count first, and alphabetically on a tie.
func byCount[N int | int64](counts map[string]N) []string {
	return slices.SortedFunc(maps.Keys(counts), func(a, b string) int {
		return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(a, b))
	})
}
