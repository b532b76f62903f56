package rollout

import (
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/runbook"
)

// Report converts the result to a report with a verdict. It includes the findings of the check, whether or not they
// are accepted.
func (r *Result) Report(of report.Target) *report.Report {
	all := &report.Report{Started: r.started, Ended: time.Now(), Target: of, Upgrade: r.impact()}
	r.AddTo(all)
	if r.Check != nil {
		r.Check.AddTo(all)
	}
	upgrade.Conclude(all, r.step)
	return all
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
	if r.Answer == report.Go && len(r.Overridden) > 0 {
		all.Conditions = []string{"The upgrade itself succeeded, but it was started with --force"}
	}
}

// ownCheck returns the check of the upgrade itself.
func (r *Result) ownCheck() report.Check {
	const assertion = "all pods are upgraded in the correct order, with no outage over budget and no lost writes"
	reasons := strings.Join(slices.Concat(r.failures, r.doubts), "; ")
	if len(r.failures) == 0 {
		return report.UpgradeCheck("upgrade-"+r.step, assertion, "", reasons)
	}
	c := report.UpgradeCheck("upgrade-"+r.step, assertion, "the upgrade: "+reasons, "")
	c.Advice = &report.Advice{Problem: "the upgrade failed or did not start"}
	return c
}

// outcome returns a report of only that check. Its verdict is the command's answer.
func (r *Result) outcome() *report.Report {
	own := &report.Report{Checks: []report.Check{r.ownCheck()}}
	report.Judge(own, nil)
	return own
}

// checks keeps an upgrade that was forced, or that replaced no pod, from counting as evidence.
func (r *Result) checks() []report.Check {
	own := r.ownCheck()
	if own.Status == report.Passed && r.Clients == nil {
		own.Status, own.Reason = report.Inconclusive, "no pod was replaced, so nothing was measured"
	}
	if len(r.Overridden) == 0 {
		return []report.Check{own}
	}
	forced := report.UpgradeCheck("upgrade-check", "the check answers GO", "started with --force: "+strings.Join(r.Overridden, "; "), "")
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
