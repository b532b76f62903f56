package evidence

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// Print writes the claim in human-readable form.
func (c *Claim) Print(w io.Writer) error {
	out := tabwriter.NewWriter(w, 0, 4, 2, ' ', 0)
	row := func(what string, value string) {
		if value != "" {
			fmt.Fprintf(out, "%s\t%s\n", what, bounded.Printable(value))
		}
	}
	row("result", string(c.Result))
	row("subject", c.About)
	row("verdict", string(c.Run.Verdict))
	row("scope", c.Run.Scope)
	if !c.Run.Ended.IsZero() {
		row("date", c.Run.Ended.Format(time.RFC3339))
	}
	where := c.Run.Namespace
	if c.Run.Cluster != "" {
		where += " of cluster " + c.Run.Cluster
	}
	row("Vault", strings.TrimSpace(c.Run.VaultVersion+" in "+cmp.Or(where, "an unspecified namespace")))
	row("build", c.Run.VaultBuild)
	for _, s := range c.Subjects {
		row("image", strings.TrimSpace(s.Name+"  "+s.Digest))
	}
	row("passed", fmt.Sprintf("%d checks", len(c.Passed)))
	row("warned", strings.Join(c.Warned, ", "))
	row("failed", strings.Join(c.Denied, ", "))
	row("not verified", strings.Join(c.Run.Open, ", "))
	row("relaxed budgets", strings.Join(c.Run.LongerBudgets, ", "))
	for _, condition := range c.Run.Conditions {
		row("condition", condition)
	}
	for _, group := range c.Run.LeftOut {
		row("excluded", strings.Join(group.Checks, ", ")+": "+group.Reason)
	}
	for _, a := range c.Run.Accepted {
		row("accepted", a.Subject()+", "+a.String())
	}
	if err := out.Flush(); err != nil {
		return fmt.Errorf("printing the evidence: %w", err)
	}
	return nil
}
