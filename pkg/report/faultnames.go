package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// faultNamesIn replaces the IDs of faults in a text with their kinds, such as stalled-disk. It numbers the faults of a
// kind that was injected more than once.
func faultNamesIn(faults []Fault) *strings.Replacer {
	var pairs [][]string
	named := without(inTime(faults), func(f Fault) bool { return f.ID == "" || f.Kind == "" })
	for _, same := range groupBy(named, func(f Fault) string { return f.Kind }) {
		for i, f := range same {
			name := f.Kind
			if len(same) > 1 {
				name += fmt.Sprint(" #", i+1)
			}
			pairs = append(pairs, []string{f.ID, name}, []string{f.ID + " (" + f.Kind + " of " + f.Target + ")", name + " of " + f.Target})
		}
	}
	// The first match wins, and RES-01#1 is a prefix of RES-01#10.
	slices.SortStableFunc(pairs, func(a, b []string) int { return cmp.Compare(len(b[0]), len(a[0])) })
	return strings.NewReplacer(slices.Concat(pairs...)...)
}
