package history

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Loss is an acknowledged write or journal entry that no longer exists.
type Loss struct {
	Key string `json:"key"`
	// At is when it was acknowledged.
	At time.Time `json:"at"`
	// Version and Value are the acknowledged version and value. A journal entry has no version.
	Version int    `json:"version"`
	Value   string `json:"value"`
	// Reason describes what was found instead.
	Reason string `json:"reason"`
}

// String describes what was lost and what was found.
func (l Loss) String() string {
	if l.Version == 0 && l.Value != "" {
		return fmt.Sprintf("%s, entry %s: %s", l.Key, l.Value, l.Reason)
	}
	return fmt.Sprintf("key %s, version %d: %s", l.Key, l.Version, l.Reason)
}

// Lost finds acknowledged writes and journal entries that no longer exist. final is the content of every key and journal
// after the cluster recovered; one that is missing from it counts as lost, unless final is incomplete. Every
// acknowledged entry must be in its journal. For each key, Lost checks that:
//   - no version was acknowledged to two writes;
//   - the last version is not below the highest that was acknowledged;
//   - if it is that version, the value is the one acknowledged with it;
//   - if it is above, an unacknowledged write of the history accounts for it.
//
// The result is ordered by key, version and time, and is empty if nothing was lost. It does not report on writes below
// the highest acknowledged version: [Linearizable] covers those, because versions only grow in steps of one.
func Lost(ops []Op, final Final) []Loss {
	var losses []Loss
	written := byKey(ops, func(op Op) bool { return op.Kind == Write && op.Outcome != Fail })
	for name, positions := range written {
		state, found := final.Registers[name]
		losses = append(losses, lostOf(ops, positions, state, found, final.Unread == "")...)
	}
	losses = append(losses, lostEntries(ops, final)...)
	slices.SortStableFunc(losses, func(a, b Loss) int {
		return cmp.Or(strings.Compare(a.Key, b.Key), a.Version-b.Version, a.At.Compare(b.At))
	})
	return losses
}

// lostOf compares the writes to one key with its final state. found reports whether that state could be read, and
// complete whether that of every existing key could.
func lostOf(ops []Op, writes []int32, state State, found, complete bool) []Loss {
	var losses []Loss
	acked := map[int]*Op{}        // by version
	doubtful := map[string]bool{} // values of writes with an unknown outcome
	var top *Op                   // acknowledged with the highest version
	lose := func(op *Op, format string, args ...any) {
		losses = append(losses, Loss{Key: op.Key, At: instant(op.Return), Version: op.Version, Value: op.Value, Reason: fmt.Sprintf(format, args...)})
	}
	for _, p := range writes {
		op := &ops[p]
		switch first := acked[op.Version]; {
		case op.Outcome == Unknown:
			doubtful[op.Value] = true
			continue
		case op.Version <= 0:
			lose(op, "the write of %q was acknowledged without a version", op.Value)
			continue
		case first != nil:
			lose(first, "lost and overwritten, because the version was acknowledged twice: for %q by %s at %s and for %q by %s at %s",
				first.Value, podName(first.Pod), clock(first.Return), op.Value, podName(op.Pod), clock(op.Return))
			continue
		}
		acked[op.Version] = op
		if top == nil || op.Version > top.Version {
			top = op
		}
	}
	switch {
	case top == nil: // no write was acknowledged
	case !found && !complete:
	case !found:
		lose(top, "%q was acknowledged by %s, but the key could not be read at the end", top.Value, podName(top.Pod))
	case state.Version < top.Version:
		lose(top, "%q was acknowledged by %s, but at the end the key is at version %d (%q)", top.Value, podName(top.Pod), state.Version, state.Value)
	case state.Version == top.Version && state.Value != top.Value:
		lose(top, "%q was acknowledged by %s, but at the end that version contains %q", top.Value, podName(top.Pod), state.Value)
	case state.Version > top.Version && !doubtful[state.Value]:
		lose(top, "at the end the key is at version %d with value %q, which no client could have written at that version", state.Version, state.Value)
	}
	return losses
}
