package cli

import (
	"context"
	"fmt"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/run"
)

// listing is the JSON output of `certify --list`.
type listing struct {
	// Profile is empty if no profile filtered the list.
	Profile string         `json:"profile,omitempty"`
	Checks  []checkSummary `json:"checks"`
}

func (c *Call) list(ctx context.Context, opts conformance.Options) error {
	checks, err := run.Listed(opts)
	if err != nil {
		return err
	}
	var l listing
	for _, check := range checks {
		l.Checks = append(l.Checks, summarize(check))
	}
	if c.cmd.Flags().Changed("profile") && len(opts.RunChecks) == 0 {
		l.Profile = opts.Profile
	}
	if c.JSON {
		return printJSON(c.Out, l)
	}
	if _, err := run.Command(ctx, opts, run.Clients{}); err != nil {
		return err
	}
	_, err = fmt.Fprintln(c.stderr, l.totals())
	return err
}

// totals follows the table on standard error, so that standard output has one row per check.
func (l listing) totals() string {
	effects := map[conformance.Effect]int{}
	for _, check := range l.Checks {
		effects[check.Effect]++
	}
	head := "Checks"
	if l.Profile != "" {
		head += " in profile " + l.Profile
	}
	return fmt.Sprintf("%s: %d (no disruption: %d, restart a standby: %d, inject a fault: %d). For details, run `vaultproof explain CHECK`.",
		head, len(l.Checks), effects[conformance.EffectNone], effects[conformance.EffectRestart], effects[conformance.EffectFault])
}
