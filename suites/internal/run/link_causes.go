package run

import (
	"cmp"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// linkCauses makes a cause that several checks report the finding of one, and a consequence in the others. Only the
// chosen checks count, if there are any.
func linkCauses(results []report.Check, chosen []string) {
	type located struct {
		check   *report.Check
		finding *report.Finding
	}
	var all []located
	for i, c := range results {
		for j, f := range c.Findings {
			if c.BlockedBy == "" && f.BlockedBy == "" && f.Cause != report.OtherCause &&
				(len(chosen) == 0 || slices.Contains(chosen, c.ID)) {
				all = append(all, located{&results[i], &c.Findings[j]})
			}
		}
	}
	// The first one keeps the finding. That must not be an optional check, nor escape an acceptance without a cause.
	order := func(l located) (n int) {
		if l.check.Level == report.Should {
			n += 2
		}
		if !l.finding.Legacy {
			n++
		}
		return n
	}
	slices.SortStableFunc(all, func(a, b located) int {
		return cmp.Or(cmp.Compare(order(a), order(b)), cmp.Compare(a.finding.Rank(), b.finding.Rank()), cmp.Compare(a.check.ID, b.check.ID))
	})
	for _, l := range all {
		first := all[slices.IndexFunc(all, func(other located) bool { return outcome.SameCause(*l.finding, *other.finding) })]
		if first == l {
			continue
		}
		l.finding.BlockedBy = first.check.ID
		if !slices.ContainsFunc(l.check.Findings, func(f report.Finding) bool { return f.BlockedBy == "" }) {
			l.check.BlockedBy = first.check.ID
			redirect(results, l.check.ID, first.check.ID)
		}
	}
}

// redirect moves the consequences of a check that has become a consequence itself to the check that blocks it.
func redirect(results []report.Check, from, to string) {
	for i, c := range results {
		if c.Status != report.Failed || c.ID == to {
			continue
		}
		if c.BlockedBy == from {
			results[i].BlockedBy = to
		}
		for j, f := range c.Findings {
			if f.BlockedBy == from {
				c.Findings[j].BlockedBy = to
			}
		}
	}
}
