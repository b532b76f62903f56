package vaultcopy

import (
	"slices"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/errortext"
)

// partRootProbes is the Unread.Part of a rehearsal without a root token.
const partRootProbes = "the probes that your token may not send"

// LimitedNotice explains the verdict of a rehearsal without a root token.
const LimitedNotice = "The comparison is limited to what your token may do. With the recovery keys, it would also " +
	"cover reading secrets, decryption, certificates, database credentials, logins and renewals"

// Accept keeps the acceptances of a rehearsal without a root token that had not expired when it started. The gate
// applies the others itself, and a drill has no other finding that can be accepted.
func (r *Result) Accept(all []report.Acceptance) {
	atStart := report.Report{Ended: r.started}
	r.accepted = slices.DeleteFunc(slices.Clone(all), func(a report.Acceptance) bool {
		return a.Check != report.RehearseKeysID || a.Unreviewed || atStart.Expired(a)
	})
}

// OmitRootProbes records that the copies have no root token. That omits most probes, so the answer is inconclusive
// unless the user has accepted it.
func (r *Result) OmitRootProbes(cause error) {
	r.Limited = true
	r.Unread = append(r.Unread, Unread{
		Part: partRootProbes, Why: "the copies have no root token: " + errortext.Why(cause), Blocks: len(r.accepted) == 0,
	})
}

// rootProbesCheck returns the check for the omitted probes. It fails if it is accepted, because an acceptance applies
// only to a failure.
func rootProbesCheck(omitted Unread) report.Check {
	const assertion = "the copies have a root token, which most probes require"
	if omitted.Blocks {
		return report.UpgradeCheck(report.RehearseKeysID, assertion, "",
			omitted.Why+". To proceed without it, add the check "+report.RehearseKeysID+" to the accepted findings (--accepted)")
	}
	c := report.UpgradeCheck(report.RehearseKeysID, assertion, omitted.Part+": "+omitted.Why, "")
	c.Advice = &report.Advice{Problem: "most probes were omitted", Fix: "supply the recovery keys"}
	return c
}
