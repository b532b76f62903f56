package report

import (
	"fmt"
	"time"
)

// Acceptance allows a check to fail until a given date without failing the run.
type Acceptance struct {
	// Check is the ID of the check that may fail.
	Check string `json:"check"`
	// Reason explains why the failure is acceptable, and Owner is the person or team that accepts it.
	Reason string `json:"reason"`
	Owner  string `json:"owner"`
	// Until is the last day of the acceptance, such as 2027-03-31.
	Until string `json:"until"`
}

// acceptance returns the acceptance of a check. over reports whether it expired before the run ended.
func (r *Report) acceptance(id string) (a Acceptance, over, found bool) {
	for _, a := range r.Accepted {
		if a.Check == id {
			return a, r.Ended.Format(time.DateOnly) > a.Until, true
		}
	}
	return Acceptance{}, false, false
}

// accepted reports whether a check failed and its failure is accepted. For a blocked check, only the acceptance of its
// cause counts: its own was granted for a different problem, or together with the cause's.
func (r *Report) accepted(c Check) (Acceptance, bool) {
	a, over, found := r.acceptance(c.findingID())
	return a, found && !over && c.Status == Failed
}

// denies reports whether a check's failure prevents the run from passing.
func (r *Report) denies(c Check) bool {
	_, accepted := r.accepted(c)
	return c.Status == Failed && !accepted && blocks(r, c)
}

// String returns the owner, the last day and the reason.
func (a Acceptance) String() string {
	return fmt.Sprintf("accepted by %s until %s: %s", a.Owner, a.Until, a.Reason)
}

// obsoleteAcceptances returns a note for each accepted finding that no longer occurs.
func (r *Report) obsoleteAcceptances() (notes []string) {
	for _, c := range inOrder(r.Checks) {
		if a, _, found := r.acceptance(c.ID); found && c.Status == Passed {
			notes = append(notes, sentence(fmt.Sprintf("%s passed, although %s accepted its failure: remove it from the accepted findings file", c.ID, a.Owner)))
		}
	}
	return notes
}
