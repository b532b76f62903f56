// Package assesstest compares results in tests.
package assesstest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
)

// Want fails the test unless the defects and the warnings contain the given texts. An empty text requires that there
// are none. A gap counts as a warning of the form "cannot check WHAT: ERROR".
func Want(t testing.TB, got assess.Result, defect, warning string) {
	t.Helper()
	warnings := slices.Clone(got.Warnings)
	for _, gap := range got.Gaps {
		warnings = append(warnings, fmt.Sprintf("cannot check %s: %v", gap.What, gap.Err))
	}
	for _, c := range []struct {
		what, want string
		got        []string
	}{{"defects", defect, Defects(got)}, {"warnings", warning, warnings}} {
		if c.want == "" && len(c.got) > 0 || !strings.Contains(strings.Join(c.got, "\n"), c.want) {
			t.Errorf("got %s %q, want %q", c.what, c.got, c.want)
		}
	}
}

// Defects returns the messages of the defects.
func Defects(result assess.Result) (messages []string) {
	for _, d := range result.Defects {
		messages = append(messages, d.String())
	}
	return messages
}
