package upgrade

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/report"
)

func TestAnAcceptanceCoversOnlyItsHit(t *testing.T) {
	change := Change{ID: "list-parameters", Title: "lists in denied_parameters", Effect: EffectStart}
	known, moved, added := Hit{"policy app", "line 3, list values"}, Hit{"policy app", "line 9, list values"}, Hit{"policy ci", "line 3, list values"}
	result := func(hits ...Hit) *Result {
		return &Result{Findings: []Finding{{change, hits}}, Ended: time.Now(), workload: "StatefulSet vault"}
	}
	path := filepath.Join(t.TempDir(), "accepted.yaml")
	if _, err := report.WriteAccepted(path, result(known).Report(), time.Now()); err != nil {
		t.Fatal(err)
	}
	written, err := report.LoadAccepted(path, []string{change.ID}, "")
	if err != nil {
		t.Fatal(err)
	}
	unread := []Unread{{Part: "policies", Why: "no permission", hidden: []Change{change}}}
	partlyUnread := result(known)
	partlyUnread.Unread = unread
	const covered, uncovered = "This finding is accepted", "does not cover all"
	for name, c := range map[string]struct {
		result *Result
		want   Answer
		text   string
	}{
		"the same hit":            {result(known), Go, covered},
		"in another line":         {result(moved), Go, covered},
		"another policy":          {result(known, added), No, uncovered},
		"some policies unread":    {partlyUnread, No, uncovered},
		"all the policies unread": {&Result{Unread: unread, workload: "StatefulSet vault"}, Unsure, uncovered},
	} {
		c.result.accepted = written
		if got, text := c.result.Answer(), c.result.acceptance(change.ID); got != c.want || !strings.Contains(text, c.text) {
			t.Errorf("%s: got %s and %q, want %s and %q", name, got, text, c.want, c.text)
		}
		c.result.accepted = []report.Acceptance{{Check: change.ID, Until: "2999-01-01"}}
		if got := c.result.Answer(); got != Go {
			t.Errorf("%s: got %s with an entry without a cause, want %s", name, got, Go)
		}
	}
}
