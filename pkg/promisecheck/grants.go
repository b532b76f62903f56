package promisecheck

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/record/history"
)

// grants evaluates tokens and leases. current are the operations whose responses must be up to date.
func (j *Judgement) grants(run Run, current []history.Op) {
	valid := Promise{ID: "lost_grants", Text: "tokens and leases stay valid until they expire or are revoked", Of: "tokens and leases"}
	revoked := Promise{ID: "undead_grants", Text: "revoked tokens and leases stay revoked", Of: "revocations"}
	if op, lost := run.lostAccess(); lost && history.TokenRejected(op.Error) {
		valid.Judged++
		valid.Broken = []string{fmt.Sprintf("the load's own token or its policy was lost, so %d acknowledged writes cannot be read: %s",
			count(run.Ops, history.OK, history.Write, history.Append), rejectedSince(op))}
	}
	sent, kept := countGrants(run.Ops), countGrants(current)
	for _, kind := range slices.Sorted(maps.Keys(sent)) {
		n := kept[kind]
		if n.live.conclusive == 0 {
			j.gap("no lookup of a valid %s could be evaluated, so lost %[1]ss cannot be detected", kind)
		} else {
			valid.Judged += n.issues
		}
		// The load looks up revoked grants at its end. If it could not, the unread final state is the gap.
		unverified := sent[kind].revoked.all > 0 || n.live.conclusive == 0 || run.unread() != ""
		if n.revocations == 0 || n.revoked.conclusive == 0 && unverified {
			j.gap("no lookup of a revoked %s could be evaluated, so %[1]ss that survive their revocation cannot be detected", kind)
		} else {
			revoked.Judged += n.revocations
		}
	}
	j.promise(valid, firstPerGrant(history.Gone(current)))
	j.promise(revoked, firstPerGrant(history.SurvivedRevocation(current)))
}

// firstPerGrant counts a token or lease as one violation, however often the load looked it up.
func firstPerGrant(found []history.Anomaly) (first []history.Anomaly) {
	seen := map[string]bool{}
	for _, f := range found {
		if !seen[f.Key] {
			seen[f.Key] = true
			first = append(first, f)
		}
	}
	return first
}

// grantCounts counts the operations on either tokens or leases.
type grantCounts struct {
	issues, revocations int     // acknowledged
	live, revoked       lookups // by the state of the grant
}

type lookups struct{ all, conclusive int }

// countGrants counts by the kind of grant, so that tokens are no evidence for leases.
func countGrants(ops []history.Op) map[string]grantCounts {
	revokedAt := map[string]int64{}
	for i := range ops {
		if op := &ops[i]; op.Kind == history.Revoke && op.Outcome == history.OK {
			revokedAt[op.Key] = op.Return
		}
	}
	counts := map[string]grantCounts{}
	for i := range ops {
		op := &ops[i]
		if op.Kind != history.Issue && op.Kind != history.Use && op.Kind != history.Revoke {
			continue
		}
		kind := "token"
		if strings.Contains(op.Key, "lease-") {
			kind = "lease"
		}
		n := counts[kind]
		switch {
		case op.Kind == history.Use:
			of := &n.live
			if at, revoked := revokedAt[op.Key]; revoked && op.Call > at {
				of = &n.revoked
			}
			of.all++
			if op.Outcome == history.OK || op.Denied {
				of.conclusive++
			}
		case op.Outcome != history.OK:
		case op.Kind == history.Issue:
			n.issues++
		default:
			n.revocations++
		}
		counts[kind] = n
	}
	return counts
}
