package report

import "slices"

// Outcomes groups the check IDs of a run by their effect on certification. It omits checks that are not applicable.
type Outcomes struct {
	Passed []string
	// Warned lists failed checks that do not prevent certification, because the finding is accepted or the check is
	// a SHOULD that the profile does not require.
	Warned []string
	// Denied lists the checks that prevent certification because they failed, were skipped, were inconclusive or are
	// missing.
	Denied []string
	// Open lists optional checks that were skipped or inconclusive.
	Open []string
	// Accepted lists the acceptances that apply to checks in Warned.
	Accepted []Acceptance
}

// Outcomes groups the checks of r. Call Judge first.
func (r *Report) Outcomes() Outcomes {
	var o Outcomes
	for _, c := range inOrder(r.Checks) {
		acceptances := r.acceptancesOf(c)
		switch {
		case c.Status == Passed:
			o.Passed = append(o.Passed, c.ID)
		case len(acceptances) > 0:
			o.Warned = append(o.Warned, c.ID)
			for _, a := range acceptances {
				if !slices.Contains(o.Accepted, a) { // blocked checks share the acceptances of their cause
					o.Accepted = append(o.Accepted, a)
				}
			}
		case blocks(r, c):
			o.Denied = append(o.Denied, c.ID)
		case c.Status == Failed:
			o.Warned = append(o.Warned, c.ID)
		case c.applicable():
			o.Open = append(o.Open, c.ID)
		}
	}
	o.Denied = slices.Sorted(slices.Values(append(o.Denied, r.absentChecks()...)))
	return o
}
