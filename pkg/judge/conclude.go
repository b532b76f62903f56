package judge

import (
	"fmt"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// conclude sets the status and the text of a promise whose violations are known. held is the evidence for it, and
// unverified the reason why that evidence is not sufficient, or "".
func conclude(p report.Promise, held, unverified string) report.Promise {
	proven := slices.DeleteFunc(slices.Clone(p.Violations), func(v report.Violation) bool { return v.Unjudged != "" })
	switch {
	case len(proven) > 1:
		p.Status, p.Text = report.Violated, fmt.Sprintf("%s (and %d more)", proven[0].Observed[0], len(proven)-1)
	case len(proven) == 1:
		p.Status, p.Text = report.Violated, proven[0].Observed[0]
	case len(p.Violations) > 0:
		p.Status, p.Text = report.NotVerified, p.Violations[0].Observed[0]+", but "+p.Violations[0].Unjudged
	case unverified != "":
		p.Status, p.Text = report.NotVerified, unverified
	default:
		p.Status, p.Text = report.Held, held
	}
	return p
}

// clock formats the time of a violation.
func clock(t time.Time) string { return t.UTC().Format("15:04:05 UTC") }
