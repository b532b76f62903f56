package run

import (
	"slices"
	"strings"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// requiredOf returns the checks that the verdict depends on: those of the profile and of the user's requests, except the
// ones that turned out not to be applicable. A request without any other check is required even then, so that the run
// does not pass without it.
func (pl *planner) requiredOf(results []report.Check) []string {
	applicable := func(ids []string) []string {
		return slices.DeleteFunc(slices.Clone(ids), func(id string) bool {
			return slices.ContainsFunc(results, func(c report.Check) bool { return c.ID == id && c.Inapplicable })
		})
	}
	required := applicable(pl.required)
	for _, request := range pl.requests() {
		ids := applicable(request)
		if len(ids) == 0 {
			ids = request
		}
		required = append(required, ids...)
	}
	slices.Sort(required)
	return slices.Compact(required)
}

// requests returns the selected checks of each ID or pattern that the user asked for. At least one check of each must
// run. A profile is no such request, because it serves Vaults of every architecture.
func (pl *planner) requests() (requests [][]string) {
	selected := slices.DeleteFunc(conformance.Checks(), func(c conformance.Check) bool { return !slices.Contains(pl.selected, c.ID) })
	for _, glob := range pl.opts.RunChecks {
		ids, _ := match([]string{glob}, selected) // readOptions has validated it
		requests = append(requests, ids)
	}
	for _, c := range selected {
		if strings.Contains(pl.filters, c.ID) || pl.requested(c) {
			requests = append(requests, []string{c.ID})
		}
	}
	return requests
}

// selectingFilters returns the text of Ginkgo's flags that select specs. Call it before RunSpecs, which replaces them.
func selectingFilters() string {
	config, _ := ginkgo.GinkgoConfiguration()
	return strings.ToUpper(config.LabelFilter + " " + strings.Join(config.FocusStrings, " "))
}
