package judge

import (
	"errors"
	"fmt"
	"io"
	"text/tabwriter"

	"github.com/vaultproof/vaultproof/pkg/base/english"
)

// shown is how many violations of a guarantee are printed in full.
const shown = 5

// Print writes a result for display: the verdict, its reasons, and the evidence for each guarantee.
func Print(w io.Writer, j Judgement) error {
	var failed []error
	line := func(format string, args ...any) {
		_, err := fmt.Fprintf(w, format+"\n", args...)
		failed = append(failed, err)
	}
	line("verdict: %s", j.Verdict)
	for _, p := range j.Broken() {
		line("  violation: %s", p.Sentence())
	}
	for _, gap := range j.Gaps {
		line("  not verified: %s", gap)
	}
	table := tabwriter.NewWriter(w, 0, 4, 2, ' ', 0)
	fmt.Fprintln(table, "GUARANTEE\tRESULT\tEVIDENCE")
	for _, p := range j.Promises {
		fmt.Fprintf(table, "%s\t%s\t%d %s\n", p.Text, p.state(), p.Judged, p.Of)
	}
	failed = append(failed, table.Flush())
	if err := errors.Join(failed...); err != nil {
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
