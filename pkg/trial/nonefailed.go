package trial

import (
	"fmt"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/record/history"
)

// NoneFailed returns an error if any of the operations failed. A timeout is inconclusive if the machine
// was overloaded at that time, because no Vault could have responded. An error response or a refused
// connection counts against Vault on any machine.
func NoneFailed(r *conformance.Case, ops []history.Op) error {
	return noneFailed(r, ops, func(op history.Op) bool {
		return overload(r, time.Unix(0, op.Call), time.Unix(0, op.Return)) != ""
	})
}

func noneFailed(r *conformance.Case, ops []history.Op, stalled func(history.Op) bool) error {
	failed := slices.DeleteFunc(slices.Clone(ops), func(op history.Op) bool { return op.Outcome == history.OK })
	if len(failed) == 0 {
		return nil
	}
	describe := func(op history.Op) error {
		return fmt.Errorf("%d of %d operations failed, want none; one (%s) sent at %s ended with outcome %s after %s: %s",
			len(failed), len(ops), op.Kind, Clock(time.Unix(0, op.Call)), op.Outcome, Round(time.Duration(op.Return-op.Call)), op.Error)
	}
	for _, op := range failed {
		if !Hung(op) || !stalled(op) {
			return describe(op)
		}
	}
	return r.Overloaded("%w; but the machine was overloaded at that time: rerun with less load on it", describe(failed[0]))
}

// hangThreshold is the minimum duration of an operation that counts as hung.
const hangThreshold = time.Second

// Hung reports whether an operation was sent and got no response. A refused operation ends immediately and
// does not count.
func Hung(op history.Op) bool {
	return op.Outcome != history.OK && op.Pod == "" && time.Duration(op.Return-op.Call) >= hangThreshold
}
