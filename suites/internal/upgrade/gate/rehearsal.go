package gate

import (
	"cmp"
	"crypto/sha256"
	"fmt"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/rehearse"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/runbook"
)

var (
	probeFails = report.Advice{
		Problem: "requests that work today fail, or get another result, on the new version",
		Mend: "look up the error in the release notes, and change the role, policy or value that the probe used, " +
			"or choose another version. If no client sends such a request, accept the finding",
	}
	newVersionFails = report.Advice{
		Problem: "the new version fails on a copy of this Vault",
		Mend:    "correct the cause or choose another version, and rehearse again",
	}
	rollbackFails = report.Advice{
		Problem: "the rollback failed on a copy",
		Mend:    "correct the cause and rehearse again, because a snapshot is the only way to revert an upgrade",
	}
)

// addRehearsal adds the checks of a rehearsal, its measurements, its limits and its rollback.
func (g *gate) addRehearsal(rehearsed *rehearse.Result, checks []report.Check) {
	r := g.report
	for _, c := range checks {
		switch c.ID {
		case upgrade.RehearseNewID:
			g.addCopy(c, rehearsed.New, &newVersionFails)
		case upgrade.RehearseBackID:
			g.addCopy(c, rehearsed.Back, &rollbackFails)
		default:
			r.Checks = append(r.Checks, c)
		}
	}
	r.Upgrade.Coverage = rehearsed.Coverage
	if rehearsed.Limited {
		r.Upgrade.Limited = rehearse.LimitedNotice
	}
	if rehearsed.Outage > 0 {
		r.Upgrade.OutageMS = report.MS(rehearsed.Outage * 1000)
	}
	if rehearsed.Back.Whole > 0 && len(rehearsed.Back.Refused) == 0 {
		r.Upgrade.RollbackMS = rehearsed.Back.Open * 1000
	}
	r.Upgrade.NotChecked = append(r.Upgrade.NotChecked, rehearsed.Limits()...)
	r.Remarks = append(r.Remarks, rehearsed.Notes()...)
	if steps := rehearsed.Runbook; len(steps) > 0 {
		g.rollback = runbook.Script{
			Cluster: r.Target.Cluster, Namespace: r.Target.Namespace, Version: rehearsed.From,
			Kubeconfig: g.Rehearsal.Kubeconfig, Snapshot: steps[:1], Restore: steps[1:],
		}
	}
}

// addCopy adds the check of one copy, with a cause for each finding so that each is accepted separately.
func (g *gate) addCopy(c report.Check, trial rehearse.Trial, advice *report.Advice) {
	for _, hit := range trial.Refused {
		c.Advice = advice
		id, isProbe := trial.KnownChanges[hit.Where]
		f := report.Finding{
			Cause: c.ID + "/" + hit.Where, Detail: fmt.Sprintf("sha256:%.4x", sha256.Sum256([]byte(hit.What))),
			Observed: []string{hit.Where + ": " + hit.What}, Confirms: id,
		}
		if isProbe {
			f.Advice = cmp.Or(upgrade.AdviceFor(id, g.report.Upgrade.From, g.report.Upgrade.To), &probeFails)
		}
		c.Findings = append(c.Findings, f)
	}
	g.report.Checks = append(g.report.Checks, c)

	// Accepting a failure must not turn what it left untested into a pass.
	untested := trial.Untried
	if untested == "" && trial.Whole == 0 {
		untested = "the copy did not become healthy, so it was not compared with this Vault"
	}
	if untested == "" && trial.Stopped {
		untested = "the failure ended the test of the copy, so the remaining steps did not run"
	}
	if c.Status == report.Failed && untested != "" {
		g.report.Checks = append(g.report.Checks, upgrade.Proof(c.ID+"-complete", "the copy was fully tested", nil, untested))
	}
}
