package rollout

import (
	"fmt"
	"path/filepath"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/shell"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// String formats the change on one line.
func (c Change) String() string {
	what := "standby"
	switch {
	case c.Ending:
		what = "terminating"
	case c.Active:
		what = "active"
	}
	return fmt.Sprintf("%s  %-10s %-8s %s", clock(c.At), c.Pod, c.Version, what)
}

// String returns the step with the time until Vault was healthy again.
func (s Step) String() string {
	if s.Took == 0 {
		return s.What + ": did not recover"
	}
	return s.What + ": " + seconds(s.Took)
}

// Summary returns the result for [report.Summary]. Unlike in [Result.Report], the verdict is that of the upgrade
// itself, even if it was forced or replaced no pod.
func (r *Result) Summary() *report.Report {
	s := &report.Report{Verdict: r.outcome().Verdict, Ended: time.Now(), Upgrade: r.impact(), Conditions: r.Reasons, Remarks: r.Notes}
	if r.Check != nil {
		r.Check.AddTo(s)
	}
	text, title, forced := &s.Upgrade.Text, "Upgrade", "Started"
	switch {
	case r.DryRun != nil:
		title, forced, text.Lead = "Dry run of the upgrade", "Would start", "Nothing was changed."
		text.Lists = r.DryRun.lists()
	case r.Answer == report.Go && r.Clients == nil:
		text.Lead = "No pod was replaced."
	}
	text.Subject = fmt.Sprintf("%s of Vault from %s to %s", title, r.From, r.To)
	text.Lists = append(text.Lists,
		report.TextList{Title: "Client impact", Items: r.Clients.lines()},
		report.TextList{Title: forced + " with --force despite", Items: r.Overridden},
		listOf("Steps, with the time until Vault was healthy again", r.Steps,
			func(s Step) string { return clock(s.Began) + "  " + s.String() }),
		listOf("Pod versions and labels", r.Changes, Change.String),
	)
	if r.Snapshot != "" {
		text.Lists = append(text.Lists, report.TextList{Title: "Snapshot for a rollback", Items: []string{r.Snapshot}})
	}
	back := r.Back
	if r.ReportDir != "" {
		text.Lists = append(text.Lists, report.TextList{Title: "Report", Items: []string{filepath.Join(r.ReportDir, report.HTMLFile)}})
	}
	if r.ReportDir != "" && len(r.rollback) > 0 {
		back = []string{"bash " + shell.Quote(filepath.Join(r.ReportDir, report.RollbackFile)) + " restore"}
	}
	text.Commands = []report.TextList{{Title: "Next steps", Items: r.Next}, {Title: "Rollback procedure, if you need it", Items: back}}
	return s
}

func listOf[T any](title string, entries []T, format func(T) string) report.TextList {
	list := report.TextList{Title: title}
	for _, entry := range entries {
		list.Items = append(list.Items, format(entry))
	}
	return list
}

func (c *Clients) lines() []string {
	if c == nil {
		return nil
	}
	lines := []string{fmt.Sprintf("%d of %d operations failed", c.Failed, c.Operations)}
	for _, o := range c.Outages {
		lines = append(lines, fmt.Sprintf("%s  Vault unavailable for %s (%s)", clock(o.Start), seconds(o.Took), o.Error))
	}
	return lines
}

func seconds(s float64) string { return round(time.Duration(s * float64(time.Second))) }

func clock(at time.Time) string { return at.Local().Format("15:04:05") }

func round(d time.Duration) string { return d.Round(100 * time.Millisecond).String() }
