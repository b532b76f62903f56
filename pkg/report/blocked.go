package report

import (
	"errors"
	"fmt"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/base/english"
)

// Blocked is the Outcome of a check whose result follows from that of another check.
const Blocked = "blocked"

// BlockedError is what a check returns if the finding of another check decides its result, so that one
// cause is reported as one finding.
type BlockedError struct {
	// By is the id of the check that reports the cause.
	By string
	// Reason describes what the blocked check observed, or why it did not run.
	Reason string
	// NotRun means that the check tested nothing, such as a fault that was not injected after a failed
	// rehearsal. The check is then skipped, and accepting the cause does not excuse it. Without NotRun
	// the check fails as part of the cause's finding, and is accepted when the cause is.
	NotRun bool
}

// Error returns the reason.
func (e BlockedError) Error() string { return e.Reason }

// WithCause returns c marked as blocked if err, the error that the check returned, is a [BlockedError].
// Otherwise it returns c unchanged.
func (c Check) WithCause(err error) Check {
	blocked, is := errors.AsType[BlockedError](err)
	if !is || blocked.By == c.ID || c.Status != Failed && c.Status != Skipped {
		return c
	}
	c.BlockedBy = blocked.By
	if blocked.NotRun {
		c.Status = Skipped
	}
	return c
}

func (c Check) blocked() bool { return c.BlockedBy != "" && c.Status != Passed && c.applicable() }

// findingID is the id under which a failure of the check is reported and accepted.
func (c Check) findingID() string {
	if c.blocked() {
		return c.BlockedBy
	}
	return c.ID
}

// has reports whether the check with this id ended with status.
func (r *Report) has(id string, status Status) bool {
	return slices.ContainsFunc(r.Checks, func(c Check) bool { return c.ID == id && c.Status == status })
}

// check returns the result with this ID. For a check that the report lacks, only the ID is set.
func (r *Report) check(id string) Check {
	if i := slices.IndexFunc(r.Checks, func(c Check) bool { return c.ID == id }); i >= 0 {
		return r.Checks[i]
	}
	return Check{ID: id}
}

// unblock makes a check a finding of its own if its cause passed: that cause explains nothing.
func (r *Report) unblock() {
	for i, c := range r.Checks {
		if c.blocked() && r.has(c.BlockedBy, Passed) {
			r.Checks[i].BlockedBy = ""
		}
		for j, f := range c.Findings {
			// A check with findings of its own does not stand for the cause of another, so that must have failed too.
			if r.Checks[i].BlockedBy == "" && !r.has(f.BlockedBy, Failed) {
				c.Findings[j].BlockedBy = ""
			}
		}
	}
}

// blockedGroup is the checks that failed because of one cause.
type blockedGroup struct {
	cause  string
	checks []Check
}

func blockedGroups(r *Report) (groups []blockedGroup) {
	blocked := without(inOrder(r.Checks), func(c Check) bool { return c.Status != Failed || !c.blocked() })
	for _, checks := range groupBy(blocked, func(c Check) string { return c.BlockedBy }) {
		groups = append(groups, blockedGroup{checks[0].BlockedBy, checks})
	}
	return groups
}

func (g blockedGroup) ids() []string {
	return textsOf(g.checks, func(c Check) string { return c.ID })
}

// denies reports whether the group keeps the run from passing. That does not depend on the result of
// the cause, which may not be part of the run.
func (g blockedGroup) denies(r *Report) bool {
	return slices.ContainsFunc(g.checks, r.denies)
}

// blockedBy returns "TLS-06 and TLS-07 are blocked by TLS-05".
func blockedBy(ids []string, cause string) string {
	return fmt.Sprintf("%s %s blocked by %s", english.List(ids), english.Plural(len(ids), "is", "are"), cause)
}

// sentence describes the group for the verdict. It includes the cause unless the cause's own check reports it.
func (g blockedGroup) sentence(r *Report) string {
	head := blockedBy(g.ids(), g.cause)
	if r.has(g.cause, Failed) {
		return sentence(head)
	}
	if a, ok := r.accepted(g.checks[0]); ok {
		return sentence(fmt.Sprintf("%s, which is %s. Observed: %s", head, a, reasonOf(g.checks[0])))
	}
	return sentence(head + ": " + reasonOf(g.checks[0]))
}
