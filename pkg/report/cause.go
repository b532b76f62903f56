package report

import (
	"cmp"
	"fmt"
	"slices"
)

// OtherCause is the [Finding.Cause] of the failures for which a check names no cause.
const OtherCause = "other"

// Finding is one cause of a check's failure, on one object.
type Finding struct {
	// Cause is a permanent name, such as too-many-evictions. A slash separates it from an instance, such as the address
	// of a listener.
	Cause string `json:"cause"`
	// Object is the kind and the name of the object to fix, such as "PodDisruptionBudget vault".
	Object string `json:"object,omitempty"`
	// Detail is the form or the degree of the problem, such as an open port. It is empty if the check did not observe one.
	Detail string `json:"detail,omitempty"`
	// Formerly is the Cause under which a release reported the finding. Its acceptances still apply.
	Formerly string `json:"formerly,omitempty"`
	// Observed are the parts of the check's Reason that describe this cause.
	Observed []string `json:"observed"`
	// Advice is the remediation of this cause. It is nil if there is none.
	Advice *Advice `json:"advice,omitempty"`
	// Legacy means that an acceptance without a cause covers the finding.
	Legacy bool `json:"legacy,omitempty"`
	// Imminent means that the next restart of a pod is enough to do the harm. Older reports lack it.
	Imminent bool `json:"imminent,omitempty"`
	// BlockedBy is the ID of the check whose finding this one is a consequence of.
	BlockedBy string `json:"blockedBy,omitempty"`
	// Confirms is the ID of the check that predicts this finding. An upgrade's report shows the two as one, but each
	// needs its own acceptance.
	Confirms string `json:"confirms,omitempty"`
}

// Identity returns the cause, the object and the detail, with their keys in an accepted findings file.
func (f Finding) Identity() string {
	identity := "cause: " + f.Cause
	if f.Object != "" {
		identity += ", object: " + f.Object
	}
	if f.Detail != "" {
		identity += fmt.Sprintf(", detail: %q", f.Detail)
	}
	return identity
}

// Rank returns the finding's [Advice.Rank], or a value after all risks if it has none.
func (f Finding) Rank() int {
	if f.Advice == nil || f.Advice.Rank < rankData || f.Advice.Rank > rankSafeguard {
		return rankUnknown
	}
	return f.Advice.Rank
}

// adviceOf returns the remediation of a failed check: that of its most serious finding, among those that are not
// accepted if there are any.
func (r *Report) adviceOf(c Check) *Advice {
	findings := r.openFindings(c)
	if len(findings) == 0 {
		findings = c.ownFindings()
	}
	return cmp.Or(slices.MinFunc(findings, func(a, b Finding) int { return cmp.Compare(a.Rank(), b.Rank()) }).Advice, c.Advice)
}
