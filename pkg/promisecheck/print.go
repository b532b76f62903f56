package promisecheck

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/vaultproof/vaultproof/pkg/base/english"
)

// shown is how many violations of a guarantee are printed in full.
const shown = 5

// Print writes a result for display: the verdict, its reasons, and the evidence for each guarantee.
func Print(w io.Writer, j Judgement) error {
	var text strings.Builder
	fmt.Fprintf(&text, "verdict: %s\n", j.Verdict)
	for _, p := range j.Broken() {
		fmt.Fprintf(&text, "  violation: %s\n", p.Sentence())
	}
	for _, gap := range j.Gaps {
		fmt.Fprintf(&text, "  not verified: %s\n", gap)
	}
	table := tabwriter.NewWriter(&text, 0, 4, 2, ' ', 0)
	fmt.Fprintln(table, "GUARANTEE\tRESULT\tEVIDENCE")
	for _, p := range j.Promises {
		fmt.Fprintf(table, "%s\t%s\t%d %s\n", p.Text, p.state(), p.Judged, p.Of)
	}
	_ = table.Flush() // a Builder does not fail
	if _, err := io.WriteString(w, text.String()); err != nil {
		return fmt.Errorf("printing the result: %w", err)
	}
	return nil
}

func (p Promise) state() string {
	switch {
	case len(p.Broken) > 0:
		return "violated " + times(len(p.Broken))
	case p.Judged == 0:
		return "not tested"
	default:
		return "passed"
	}
}

// Sentence describes the violations of a guarantee, the first few in full.
func (p Promise) Sentence() string {
	return fmt.Sprintf("the guarantee %q was violated %s in %d %s: %s", p.Text, times(len(p.Broken)), p.Judged, p.Of,
		english.JoinFirst(p.Broken, "; ", shown))
}

func times(n int) string {
	return english.Plural(n, "once", fmt.Sprintf("%d times", n))
}
