package loadmatch

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/onsi/gomega/types"

	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/timeline"
	"github.com/vaultproof/vaultproof/pkg/vaultmatch/internal/matcher"
)

// shown is the number of lost writes that a failure message lists.
const shown = 5

// LoseNoWrite takes the result of Load.Writes and succeeds if every acknowledged write was present at the
// end.
func LoseNoWrite() types.GomegaMatcher {
	return matcher.Matcher[Writes]{
		Name: "LoseNoWrite", From: "Load.Writes",
		Wrong: func(w Writes) string {
			if w.Acknowledged == 0 {
				return "Vault acknowledged no writes, so none could be lost"
			}
			if len(w.Lost) == 0 {
				return ""
			}
			var words []string
			for _, l := range w.Lost[:min(shown, len(w.Lost))] {
				words = append(words, l.String())
			}
			if more := len(w.Lost) - shown; more > 0 {
				words = append(words, fmt.Sprintf("and %d more", more))
			}
			return fmt.Sprintf("%d of %d acknowledged writes were lost, want none: %s", len(w.Lost), w.Acknowledged, strings.Join(words, "; "))
		},
		Right: func(w Writes) string {
			return fmt.Sprintf("all %d acknowledged writes were present at the end", w.Acknowledged)
		},
	}
}

// AnswerWithin takes the result of Load.Answers and succeeds if there are operations and each succeeded
// within limit of its scheduled time. A fault that removes the active pod always fails some operations;
// use RecoverWithin for such faults.
func AnswerWithin(limit time.Duration) types.GomegaMatcher {
	return matcher.Matcher[[]timeline.Event]{
		Name: "AnswerWithin", From: "Load.Answers",
		Wrong: func(events []timeline.Event) string {
			ops, err := Load{Events: events}.Answers()
			if err != nil {
				return err.Error()
			}
			var late []timeline.Event
			for _, op := range ops {
				if !op.OK || took(op) > limit {
					late = append(late, op)
				}
			}
			if len(late) == 0 {
				return ""
			}
			first := late[0]
			ended := fmt.Sprintf("took %s", round(took(first)))
			if !first.OK {
				ended = fmt.Sprintf("failed after %s: %s", round(took(first)), first.Detail)
			}
			return fmt.Sprintf("%d of %d operations did not succeed within %s, want none; the first, a %s scheduled for %s, %s",
				len(late), len(ops), limit, first.Subject, clock(first.At), ended)
		},
		Right: func(ops []timeline.Event) string {
			return fmt.Sprintf("all %d operations succeeded within %s", len(ops), limit)
		},
	}
}

// RecoverWithin takes the result of Load.Outages and succeeds if no outage was longer than limit and the
// last one has ended.
func RecoverWithin(limit time.Duration) types.GomegaMatcher {
	return matcher.Matcher[[]probe.Window]{
		Name: "RecoverWithin", From: "Load.Outages",
		Wrong: func(outages []probe.Window) string {
			switch longest := longestOf(outages); {
			case longest.Length() > limit:
				return fmt.Sprintf("an outage began at %s and lasted %s, want at most %s; %d operations failed, first error: %s",
					clock(longest.Start), round(longest.Length()), limit, longest.Failed, longest.FirstError)
			case slices.ContainsFunc(outages, func(w probe.Window) bool { return w.Open }):
				last := outages[len(outages)-1]
				return fmt.Sprintf("requests were still failing when the load ended, %s after the first failure at %s, want them to succeed again; first error: %s",
					round(last.Length()), clock(last.Start), last.FirstError)
			}
			return ""
		},
		Right: func(outages []probe.Window) string {
			if len(outages) == 0 {
				return "there was no outage"
			}
			longest := longestOf(outages)
			return fmt.Sprintf("the longest outage lasted %s, starting at %s", round(longest.Length()), clock(longest.Start))
		},
	}
}

// longestOf returns the longest outage, whether or not it was over; the zero Window if none exists.
func longestOf(outages []probe.Window) probe.Window {
	if len(outages) == 0 {
		return probe.Window{}
	}
	return slices.MaxFunc(outages, func(a, b probe.Window) int { return cmp.Compare(a.Length(), b.Length()) })
}

// round rounds a duration for a message.
func round(d time.Duration) time.Duration { return d.Round(time.Millisecond) }

// clock formats a time for a message.
func clock(at time.Time) string { return at.UTC().Format("15:04:05.000") }
