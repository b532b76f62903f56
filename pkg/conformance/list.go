package conformance

import (
	"fmt"
	"slices"
	"text/tabwriter"
)

// Effect is the most that a check does to Vault's pods.
type Effect string

// The effects.
const (
	// EffectNone means that the check does not disrupt Vault.
	EffectNone Effect = "none"
	// EffectRestart means that the check restarts a standby.
	EffectRestart Effect = "restart"
	// EffectFault means that the check injects a fault, which clients can notice.
	EffectFault Effect = "fault"
)

// Effect returns the most that a registered check does to Vault's pods.
func (c Check) Effect() Effect {
	switch {
	case lookup(c.ID).injectsFault():
		return EffectFault
	case c.Restarts != "", c.Rehearsal:
		return EffectRestart
	}
	return EffectNone
}

// Listed returns the checks that List prints: those that RunChecks or an explicit --profile selects, or else all.
func (o Options) Listed() ([]Check, error) {
	if err := o.checkFiles(); err != nil {
		return nil, err
	}
	ids, err := chosen(idsOf(Checks()), o.RunChecks, Checks())
	if o.listProfile && len(o.RunChecks) == 0 {
		ids, err = o.Selected()
	}
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(Checks(), func(c Check) bool { return !slices.Contains(ids, c.ID) }), nil
}

func (o Options) list() error {
	checks, err := o.Listed()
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
