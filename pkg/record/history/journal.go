package history

import (
	"fmt"
	"slices"
)

// lostEntries finds acknowledged entries that are not in their journal.
func lostEntries(ops []Op, final Final) []Loss {
	var losses []Loss
	for name, positions := range byKey(ops, func(op Op) bool { return op.Kind == Append && op.Outcome == OK }) {
		entries, found := final.Journals[name]
		if !found && final.Unread != "" {
			continue
		}
		there := make(map[string]bool, len(entries))
		for _, e := range entries {
			there[e] = true
		}
		for _, p := range positions {
			op := &ops[p]
			if there[op.Value] {
				continue
			}
			reason := fmt.Sprintf("acknowledged by %s, but missing from the %d journal entries at the end", podName(op.Pod), len(entries))
			if !found {
				reason = fmt.Sprintf("acknowledged by %s, but the journal could not be read at the end", podName(op.Pod))
			}
			losses = append(losses, Loss{Key: name, At: instant(op.Return), Value: op.Value, Reason: reason})
		}
	}
	return losses
}

// Invented finds journal entries that no client can have written: they were never appended, their append was rejected, or
// they appear twice. An entry whose append ended Unknown may or may not be present. An error means that the history
// cannot be evaluated, because two appends have the same value.
func Invented(ops []Op, journals map[string][]string) ([]Anomaly, error) {
	appends := byKey(ops, func(op Op) bool { return op.Kind == Append })
	var found []Anomaly
	for name, entries := range journals {
		if err := distinct(ops, appends[name]); err != nil {
			return nil, err
		}
		by := make(map[string]*Op, len(appends[name]))
		for _, p := range appends[name] {
			by[ops[p].Value] = &ops[p]
		}
		entries = slices.Sorted(slices.Values(entries))
		for i, entry := range entries {
			op, known := by[entry]
			f := Anomaly{Key: name}
			switch {
			case !known:
				f.Text = fmt.Sprintf("journal %s contains entry %q, which no client appended", name, entry)
			case op.Outcome == Fail:
				f.At = instant(op.Return)
				f.Text = fmt.Sprintf("journal %s contains entry %q, although the append was rejected at %s (%s)",
					name, entry, clock(op.Return), op.Error)
			case i > 0 && entries[i-1] == entry:
				f.At = instant(op.Return)
				f.Text = fmt.Sprintf("journal %s contains entry %q more than once, although it was appended once at %s",
					name, entry, clock(op.Call))
			default:
				continue
			}
			found = append(found, f)
		}
	}
	return sortAnomalies(found), nil
}
