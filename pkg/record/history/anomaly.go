package history

import (
	"cmp"
	"slices"
	"time"
)

// Anomaly is one violated guarantee, other than the loss of an acknowledged write.
type Anomaly struct {
	// Key is the affected key, journal, transit key, token, lease or pod.
	Key string
	// At is when the violation was observed.
	At time.Time
	// Text describes what was observed and what was expected.
	Text string
}

// String returns the text.
func (f Anomaly) String() string { return f.Text }

func sortAnomalies(found []Anomaly) []Anomaly {
	slices.SortStableFunc(found, func(a, b Anomaly) int {
		return cmp.Or(a.At.Compare(b.At), cmp.Compare(a.Key, b.Key))
	})
	return found
}

// byKey groups the positions of the selected operations by key, preserving their order.
func byKey(ops []Op, keep func(Op) bool) map[string][]int32 {
	groups := map[string][]int32{}
	for i := range ops {
		if keep(ops[i]) {
			groups[ops[i].Key] = append(groups[ops[i].Key], int32(i))
		}
	}
	return groups
}

// instant converts a history timestamp.
func instant(ns int64) time.Time { return time.Unix(0, ns) }

// clock formats a timestamp for a message.
func clock(ns int64) string { return instant(ns).UTC().Format("15:04:05.000") }

// gap rounds a duration in nanoseconds for a message.
func gap(ns int64) time.Duration {
	d := time.Duration(ns)
	if d < 10*time.Millisecond {
		return d.Round(10 * time.Microsecond)
	}
	return d.Round(time.Millisecond)
}

func podName(pod string) string {
	if pod == "" {
		return "an unidentified pod"
	}
	return pod
}
