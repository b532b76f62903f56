package run

import (
	"fmt"
	"slices"
	"text/tabwriter"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

// Listed returns the checks that List prints: those that RunChecks or an explicit --profile selects, or else all.
func Listed(o conformance.Options) ([]conformance.Check, error) {
	if err := checkFiles(o); err != nil {
		return nil, err
	}
	ids, err := chosen(idsOf(conformance.Checks()), o.RunChecks, conformance.Checks())
	if o.ListProfile && len(o.RunChecks) == 0 {
		ids, err = Selected(o)
	}
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(conformance.Checks(), func(c conformance.Check) bool { return !slices.Contains(ids, c.ID) }), nil
}

func printList(o conformance.Options) error {
	checks, err := Listed(o)
	if err != nil {
		return err
	}
	out := tabwriter.NewWriter(o.Out, 0, 4, 2, ' ', 0)
	fmt.Fprintln(out, "ID\tLEVEL\tAREA\tEFFECT\tASSERTION")
	for _, c := range checks {
		fmt.Fprintf(out, "%s\t%s\t%s\t%s\t%s\n", c.ID, c.Level, c.Area, c.Effect(), c.Assertion)
	}
	if err := out.Flush(); err != nil {
		return fmt.Errorf("listing the checks: %w", err)
	}
	return nil
}
