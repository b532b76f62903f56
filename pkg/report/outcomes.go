package report

import "slices"

// Outcomes are the checks of a run by what they mean for a certificate. Those that were not asked of
// the target are in none of them.
type Outcomes struct {
	Passed []string
	// Warned failed and do not deny the certificate: somebody accepted that, or they are a SHOULD that
	// the profile does not demand.
	Warned []string
	// Denied deny the certificate: they failed, were skipped, could not tell, or are missing.
	Denied []string
	// Open are neither demanded nor proved.
	Open []string
	// Accepted says who answers for those of Warned that are a MUST or demanded.
	Accepted []Acceptance
}

// Outcomes sorts the checks of a run that was judged.
func (r *Report) Outcomes() Outcomes {
	var o Outcomes
	there := map[string]bool{}
	for _, c := range inOrder(r.Checks) {
		there[c.ID] = true
		a, accepted := r.accepted(c)
		switch {
		case c.Status == Passed:
			o.Passed = append(o.Passed, c.ID)
		case accepted:
			o.Warned = append(o.Warned, c.ID)
			if !slices.Contains(o.Accepted, a) { // blocked checks share the acceptance of their cause
				o.Accepted = append(o.Accepted, a)
			}
		case blocks(r, c):
			o.Denied = append(o.Denied, c.ID)
		case c.Status == Failed:
			o.Warned = append(o.Warned, c.ID)
		case c.asked():
			o.Open = append(o.Open, c.ID)
		}
	}
	for _, id := range r.Required {
		if !there[id] {
			o.Denied = append(o.Denied, id)
		}
	}
	slices.Sort(o.Denied)
	return o
}
