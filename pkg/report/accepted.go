package report

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/english"
)

// Acceptance allows a finding to occur until a given date without failing the run.
type Acceptance struct {
	// Check is the ID of the check that may fail.
	Check string `json:"check"`
	// Reason explains why the failure is acceptable, and Owner is the person or team that accepts it.
	Reason string `json:"reason"`
	Owner  string `json:"owner"`
	// Until is the last day of the acceptance, such as 2027-03-31.
	Until string `json:"until"`
	// Cause and Object are those of the [Finding]. Without Object, the acceptance covers the cause on every object.
	// Without either, it covers the findings of the check that are Legacy or have no cause.
	// Former causes keep their meaning: pod-not-restricted/CONTAINER covers privilege escalation, capabilities,
	// runAsNonRoot, seccomp and the image; secret-logged-during-faults and keys-stored-during-faults cover a leak during
	// the faults; and a cause with a digest, such as raft-mlock/4db22f7f, covers only its own upgrade finding.
	Cause  string `json:"cause,omitempty"`
	Object string `json:"object,omitempty"`
	// Detail limits the acceptance to one [Finding.Detail].
	Detail string `json:"detail,omitempty"`
	// Unreviewed means that the entry accepts nothing, because it still has the owner or the reason that [WriteAccepted]
	// generated. [LoadAccepted] sets it, so that the reports of earlier releases keep their verdicts.
	Unreviewed bool `json:"unreviewed,omitempty"`
}

// String returns the owner, the last day and the reason.
func (a Acceptance) String() string {
	return fmt.Sprintf("accepted by %s until %s: %s", a.Owner, a.Until, a.Reason)
}

// Subject names what is accepted: the check, with the cause and the object if there are any.
func (a Acceptance) Subject() string {
	if a.Cause == "" {
		return a.Check
	}
	return a.Check + " (" + Finding{Cause: a.Cause, Object: a.Object, Detail: a.Detail}.Identity() + ")"
}

// covers reports whether the acceptance is for a finding of a check. It covers any failure of its own check whose cause
// is unknown, and its named cause on its object whichever check reports that.
func (a Acceptance) covers(id string, f Finding) bool {
	switch {
	case a.Unreviewed:
		return false
	case a.Cause == "" || f.Cause == "":
		return a.Check == id && f.Legacy
	case a.Cause != f.Cause && a.Cause != f.Formerly, a.Detail != "" && f.Detail != "" && a.Detail != f.Detail:
		return false
	case a.Check == id:
		return a.Object == "" || a.Object == f.Object
	}
	return a.Cause != OtherCause && a.Object == f.Object
}

// broaderThan reports whether an acceptance with a cause covers a finding of a check, and other forms of its problem too.
func (a Acceptance) broaderThan(c Check) bool {
	return a.Cause != "" && slices.ContainsFunc(c.Findings, func(f Finding) bool {
		return f.BlockedBy == "" && a.covers(c.ID, f) && (a.Cause != f.Cause || a.Detail == "" && f.Detail != "")
	})
}

// unknownCause stands for the failure of a check that has no Findings.
var unknownCause = Finding{Legacy: true}

// ownFindings returns the findings of a failed check that are not consequences of another check's.
func (c Check) ownFindings() []Finding {
	own := slices.DeleteFunc(slices.Clone(c.Findings), func(f Finding) bool { return f.BlockedBy != "" })
	if len(own) == 0 {
		return []Finding{unknownCause}
	}
	return own
}

// Expired reports whether an acceptance ended before the run did.
func (r *Report) Expired(a Acceptance) bool { return r.Ended.Format(time.DateOnly) > a.Until }

// AcceptanceOf returns the acceptance of a check's finding. It prefers one that has not expired, and then one that
// names the cause.
func (r *Report) AcceptanceOf(id string, f Finding) (best Acceptance, found bool) {
	for _, a := range r.Accepted {
		if !a.covers(id, f) {
			continue
		}
		if !found || r.Expired(best) || !r.Expired(a) && best.Cause == "" {
			best, found = a, true
		}
	}
	return best, found
}

// openFindings returns the findings of a failed check that no valid acceptance covers.
func (r *Report) openFindings(c Check) []Finding {
	return slices.DeleteFunc(c.ownFindings(), func(f Finding) bool {
		a, found := r.AcceptanceOf(c.ID, f)
		return found && !r.Expired(a)
	})
}

// Accepts reports whether each finding of a check has a valid acceptance. For a check without findings, any
// acceptance with its ID counts.
func (r *Report) Accepts(c Check) bool { return len(r.openFindings(c)) == 0 }

// reporting returns the check that reports the failure of c: c itself, or the check that blocks it.
func (r *Report) reporting(c Check) Check {
	if !c.blocked() {
		return c
	}
	if i := slices.IndexFunc(r.Checks, func(cause Check) bool { return cause.ID == c.BlockedBy && cause.Status == Failed }); i >= 0 {
		return r.Checks[i]
	}
	return Check{ID: c.BlockedBy}
}

// acceptancesOf returns the acceptances of a failed check, or nil unless they cover all of its findings. For a blocked
// check, only those of its cause count: its own were granted for a different problem, or together with the cause's.
func (r *Report) acceptancesOf(c Check) (all []Acceptance) {
	cause := r.reporting(c)
	if c.Status != Failed || !r.Accepts(cause) {
		return nil
	}
	for _, f := range cause.ownFindings() {
		if a, _ := r.AcceptanceOf(cause.ID, f); !slices.Contains(all, a) {
			all = append(all, a)
		}
	}
	return all
}

// accepted reports whether a check failed and its failure is accepted. It returns the acceptance that expires first.
func (r *Report) accepted(c Check) (Acceptance, bool) {
	all := r.acceptancesOf(c)
	if len(all) == 0 {
		return Acceptance{}, false
	}
	return slices.MinFunc(all, func(a, b Acceptance) int { return cmp.Compare(a.Until, b.Until) }), true
}

// denies reports whether a check's failure prevents the run from passing.
func (r *Report) denies(c Check) bool {
	_, accepted := r.accepted(c)
	return c.Status == Failed && !accepted && blocks(r, c)
}

// unaccepted describes a failed check that is not accepted, and why its acceptances, if it has any, do not apply.
func (r *Report) unaccepted(c Check) string {
	open := r.openFindings(c)[0]
	if a, found := r.AcceptanceOf(c.ID, open); found {
		return fmt.Sprintf("%s failed, and its acceptance by %s expired after %s: %s", c.ID, a.Owner, a.Until, reasonOf(c))
	}
	if slices.ContainsFunc(r.Accepted, func(a Acceptance) bool { return a.Check == c.ID }) {
		return fmt.Sprintf("%s failed with a finding that is not accepted (%s): %s", c.ID, open.Identity(), reasonOf(c))
	}
	return fmt.Sprintf("%s failed: %s", c.ID, reasonOf(c))
}

// AcceptanceHints returns a sentence for each accepted check that no longer fails, and one each for the entries that are
// unreviewed, or name no cause or no detail although the run has one.
func (r *Report) AcceptanceHints() (hints []string) {
	var checkWide, broad, unreviewed []string
	for _, a := range r.Accepted {
		if a.Unreviewed {
			unreviewed = union(unreviewed, []string{a.Check})
		}
	}
	if len(unreviewed) > 0 {
		hints = append(hints, "Entries with the generated owner or reason accept nothing: replace both for "+english.List(unreviewed)+".")
	}
	for _, c := range inOrder(r.Checks) {
		// The gate evaluates a change of Vault in the manifests and in the cluster, and one acceptance applies to both.
		stillNeeded := slices.ContainsFunc(r.Checks, func(other Check) bool { return other.ID == c.ID && other.Status != Passed })
		a, found := r.AcceptanceOf(c.ID, unknownCause)
		if found && !stillNeeded {
			hints = append(hints, sentence(fmt.Sprintf("%s passed, although %s accepted its failure: remove it from the accepted findings file", c.ID, a.Owner)))
		}
		if c.Status == Failed && !c.blocked() && len(c.Findings) > 0 && slices.ContainsFunc(r.Accepted, func(a Acceptance) bool { return a.Check == c.ID && a.Cause == "" }) {
			checkWide = append(checkWide, c.ID)
		}
		if !c.blocked() && slices.ContainsFunc(r.Accepted, func(a Acceptance) bool { return a.broaderThan(c) }) {
			broad = append(broad, c.ID)
		}
	}
	if len(broad) > 0 {
		hints = append(hints, fmt.Sprintf("The accepted findings of %s also cover worse forms of their problems: add --write-accepted to narrow them.", english.List(broad)))
	}
	if len(checkWide) > 0 {
		hints = append(hints, fmt.Sprintf("The accepted findings file names no cause for %s. Such an entry can hide a new problem, and does not cover "+
			"the causes that newer releases report: add --write-accepted to convert it.", english.List(checkWide)))
	}
	return hints
}
