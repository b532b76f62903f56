package history

import (
	"cmp"
	"fmt"
	"slices"
)

// Gone finds tokens and leases that were lost early: Vault acknowledged the Issue, and then definitively reported them
// missing before they expired and before any Revoke was called. A successful renewal extends the expiry and never
// shortens it.
func Gone(ops []Op) []Anomaly {
	var found []Anomaly
	for _, g := range grants(ops) {
		revoked := int64(0)
		for _, op := range g {
			if op.Kind == Revoke && (revoked == 0 || op.Call < revoked) {
				revoked = op.Call
			}
		}
		var issue *Op
		expires := int64(0)
		for _, op := range g {
			switch {
			case op.Outcome == OK && op.Kind != Revoke:
				if op.Kind == Issue {
					issue = op
				}
				expires = max(expires, op.Expires)
			case issue != nil && op.Denied && op.Call > issue.Return && op.Return < expires && (revoked == 0 || op.Return < revoked):
				found = append(found, Anomaly{Key: op.Key, At: instant(op.Return), Text: fmt.Sprintf(
					"%s, issued by %s at %s, was reported missing by %s at %s, %s before its expiry: %s", op.Key,
					podName(issue.Pod), clock(issue.Return), podName(op.Pod), clock(op.Return), gap(expires-op.Return), op.Error)})
			}
		}
	}
	return sortAnomalies(found)
}

// SurvivedRevocation finds tokens and leases that survived their revocation: a Use that was called after Vault
// acknowledged the Revoke succeeded.
func SurvivedRevocation(ops []Op) []Anomaly {
	var found []Anomaly
	for _, g := range grants(ops) {
		var revoke *Op // the first that was acknowledged
		for _, op := range g {
			if op.Kind == Revoke && op.Outcome == OK && (revoke == nil || op.Return < revoke.Return) {
				revoke = op
			}
		}
		for _, op := range g {
			if revoke != nil && op.Kind == Use && op.Outcome == OK && op.Call > revoke.Return {
				found = append(found, Anomaly{Key: op.Key, At: instant(op.Return), Text: fmt.Sprintf(
					"%s was still valid on %s at %s, in a request sent %s after %s acknowledged its revocation", op.Key,
					podName(op.Pod), clock(op.Return), gap(op.Call-revoke.Return), podName(revoke.Pod))})
			}
		}
	}
	return sortAnomalies(found)
}

// grants returns the operations on each token and lease, sorted by end time.
func grants(ops []Op) [][]*Op {
	var all [][]*Op
	for _, positions := range byKey(ops, func(op Op) bool { return op.Kind == Issue || op.Kind == Use || op.Kind == Revoke }) {
		var g []*Op
		for _, p := range positions {
			g = append(g, &ops[p])
		}
		slices.SortStableFunc(g, func(a, b *Op) int { return cmp.Compare(a.Return, b.Return) })
		all = append(all, g)
	}
	return all
}
