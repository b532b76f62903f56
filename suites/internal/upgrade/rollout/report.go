package rollout

import (
	"path/filepath"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/runbook"
)

// Report converts the result to a report with a verdict. It includes the findings of the check, whether or not they
// are accepted.
func (r *Result) Report(of report.Target) *report.Report {
	all := &report.Report{Upgrade: r.impact()}
	r.AddTo(all)
	step := upgrade.Step{Name: r.step, From: r.From, To: r.To, Started: r.started, Ended: time.Now(), Checks: all.Checks, Upgrade: all.Upgrade}
	if r.Check != nil {
		var checked []report.Check
		checked, step.Accepted = r.Check.Section()
		step.Checks, step.Upgrade.NotChecked = append(step.Checks, checked...), r.Check.Limits()
	}
	evaluated := step.Report(of)
	evaluated.Remarks, evaluated.Conditions = all.Remarks, all.Conditions
	return evaluated
}

// AddTo adds the checks of the upgrade itself, its steps and its notes to a report.
func (r *Result) AddTo(all *report.Report) {
	all.Checks, all.Substitutions = append(all.Checks, r.checks()...), r.Substitutions
	for _, s := range r.Steps {
		all.Remarks = append(all.Remarks, clock(s.Began)+" "+s.String())
	}
	all.Remarks = append(all.Remarks, r.Notes...)
	if c := r.Clients; c != nil {
		all.Upgrade.Writes, all.Upgrade.LostWrites = c.Acknowledged, len(c.Lost)
	}
	if !all.Upgrade.Performed { // otherwise the report has the longest outage
		all.Remarks = append(all.Remarks, r.Clients.lines()...)
	}
	if r.Snapshot != "" {
		all.Remarks = append(all.Remarks, "the snapshot for a rollback is "+r.Snapshot)
	}
	if r.Answer == upgrade.Go && len(r.Overridden) > 0 {
		all.Conditions = []string{"The upgrade itself succeeded, but it was started with --force"}
	}
}

func (r *Result) checks() []report.Check {
	var refused []upgrade.Hit
	untried := ""
	switch reasons := strings.Join(r.Reasons, "; "); r.Answer {
	case upgrade.No:
		refused = []upgrade.Hit{{Where: "the upgrade", What: reasons}}
	case upgrade.Unsure:
		untried = reasons
	case upgrade.Go:
		if r.Clients == nil {
			untried = "no pod was replaced, so nothing was measured"
		}
	}
	own := upgrade.Proof("upgrade-"+r.step, "all pods are upgraded in the correct order, with no outage over budget and no lost writes", refused, untried)
	if len(refused) > 0 {
		own.Advice = &report.Advice{Problem: "the upgrade failed or did not start"}
	}
	if len(r.Overridden) == 0 {
		return []report.Check{own}
	}
	overridden := []upgrade.Hit{{Where: "started with --force", What: strings.Join(r.Overridden, "; ")}}
	forced := upgrade.Proof("upgrade-check", "the check answers GO", overridden, "")
	forced.Advice = &report.Advice{Problem: "the upgrade was started despite objections"}
	return []report.Check{own, forced}
}

// impact returns the versions and the impact on the clients.
func (r *Result) impact() *report.Upgrade {
	u := &report.Upgrade{From: r.From, To: r.To, Image: r.Image, Performed: true, Next: r.Next}
	c := r.Clients
	if c == nil {
		return u
	}
	longest := 0.0
	for _, o := range c.Outages {
		longest = max(longest, o.Took)
	}
	u.OutageMS, u.BudgetMS, u.Writes, u.LostWrites = new(longest*1000), c.Budget*1000, c.Acknowledged, len(c.Lost)
	return u
}

// WriteReport saves a report of the result, and the rollback script if there is a rollback, in a new directory in
// artifacts. If that succeeds, Summary names the files instead of listing the commands of the rollback.
func (r *Result) WriteReport(artifacts string, evaluated *report.Report) error {
	script := runbook.Script{Cluster: evaluated.Target.Cluster, Namespace: evaluated.Target.Namespace, Version: r.From, Restore: r.rollback}
	if err := report.WriteUpgrade(artifacts, evaluated, script.String()); err != nil {
		return err
	}
	r.ReportDir = filepath.Join(artifacts, evaluated.RunID)
	return nil
}
