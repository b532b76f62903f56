package conformance

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
)

// list prints the checks that -run-checks or a given -profile selects, or else all that are compiled in.
func (o Options) list() error {
	if !o.listProfile || len(o.RunChecks) > 0 {
		return list(o.Out, o.RunChecks)
	}
	ids, err := o.Selected()
	if err != nil {
		return err
	}
	return list(o.Out, ids)
}

// list prints the checks that the globs name, or all of them.
func list(w io.Writer, globs []string) error {
	ids, err := chosen(idsOf(Checks()), globs, Checks())
	if err != nil {
		return err
	}
	out := tabwriter.NewWriter(w, 0, 4, 2, ' ', 0)
	fmt.Fprintln(out, "ID\tLEVEL\tAREA\tEFFECT\tASSERTION")
	for _, c := range slices.SortedFunc(slices.Values(catalogue), func(a, b registered) int { return cmp.Compare(a.check.ID, b.check.ID) }) {
		if slices.Contains(ids, c.check.ID) {
			fmt.Fprintf(out, "%s\t%s\t%s\t%s\t%s\n", c.check.ID, c.check.Level, c.check.Area, c.effect(), c.check.Assertion)
		}
	}
	if err := out.Flush(); err != nil {
		return fmt.Errorf("listing the checks: %w", err)
	}
	return nil
}

// effect is the most that a check does to Vault's pods.
func (c registered) effect() string {
	switch {
	case c.injectsFault():
		return "fault"
	case c.check.Restarts != "", c.check.Rehearsal:
		return "restart"
	}
	return "none"
}
