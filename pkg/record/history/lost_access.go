package history

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// A Vault that is stepping down can briefly lack its mounts and tokens, so only lasting rejections prove a loss.
const (
	// MinRejection is how long Vault must reject the load's token or mount before it counts as lost.
	MinRejection = 5 * time.Second
	// minRejected is how many reads it must reject in that time.
	minRejected = 10
)

// TokenRejected reports whether the error of an operation means that Vault lacks its token or the token's policy.
func TokenRejected(err string) bool {
	return strings.HasPrefix(err, "HTTP 403") && strings.Contains(err, "permission denied")
}

// MountMissing reports whether the error of an operation means that Vault lacks its secrets engine.
func MountMissing(err string) bool {
	return strings.HasPrefix(err, "HTTP 404") && strings.Contains(err, "no handler for route")
}

// LostAccess finds a Vault that served the load and then permanently lost its token or mount, as it does when it
// returns with data from before the run. It returns the first of the reads that prove this.
func LostAccess(ops []Op) (first Op, lost bool) {
	var served int64
	for i := range ops {
		if op := &ops[i]; op.Via == "" && op.Outcome == OK && (op.Kind == Read || op.Kind == Write) {
			served = max(served, op.Return)
		}
	}
	var responses []*Op
	for i := range ops {
		if op := &ops[i]; served > 0 && op.Via == "" && op.Kind == Read && op.Call > served && strings.HasPrefix(op.Error, "HTTP ") {
			responses = append(responses, op)
		}
	}
	slices.SortFunc(responses, func(a, b *Op) int { return cmp.Compare(a.Call, b.Call) })
	start := 0
	for i, op := range responses {
		if !TokenRejected(op.Error) && !MountMissing(op.Error) {
			start = i + 1
		} else if i+1-start >= minRejected && op.Call-responses[start].Call >= int64(MinRejection) {
			return *responses[start], true
		}
	}
	return Op{}, false
}
