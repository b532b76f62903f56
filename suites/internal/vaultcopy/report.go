package vaultcopy

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/runbook"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/behavior"
)

var (
	probeFails = report.Advice{
		Problem: "requests that work today fail, or get another result, on the new version",
		Fix: "look up the error in the release notes, and change the role, policy or value that the probe used, " +
			"or choose another version. If no client sends such a request, accept the finding",
	}
	newVersionFails = report.Advice{
		Problem: "the new version fails on a copy of this Vault",
		Fix:     "correct the cause or choose another version, and rehearse again",
	}
	rollbackFails = report.Advice{
		Problem: "the rollback failed on a copy",
		Fix:     "correct the cause and rehearse again, because a snapshot is the only way to revert an upgrade",
	}
	restoreFails = report.Advice{
		Problem: "Vault cannot be recovered from the backup",
		Fix:     "correct the cause, and repeat the drill with a new backup",
	}
	keysFail = report.Advice{
		Problem: "the keys do not unseal the backup",
		Fix:     "keep the backup, and pass the unseal keys that Vault had when it took that backup",
	}
)

// AddTo adds the checks of the rehearsal, its measurements and its limits to the report of an upgrade.
func (r *Result) AddTo(all *report.Report) {
	for _, c := range r.Report(report.Target{}).Checks {
		switch c.ID {
		case upgrade.RehearseNewID:
			all.Checks = append(all.Checks, r.checksOf(r.New, c, &newVersionFails)...)
		case upgrade.RehearseBackID:
			all.Checks = append(all.Checks, r.checksOf(r.Back, c, &rollbackFails)...)
		case DrillID:
			all.Checks = append(all.Checks, r.checksOf(r.Back, c, &restoreFails)...)
		default:
			all.Checks = append(all.Checks, c)
		}
	}
	all.Upgrade.Coverage = r.Coverage
	if r.Drill {
		all.Drill = r.drillFigures()
	}
	if r.Limited {
		all.Upgrade.Limited = LimitedNotice
	}
	if r.Outage > 0 {
		all.Upgrade.OutageMS = new(r.Outage * 1000)
	}
	if r.Back.Whole > 0 && len(r.Back.Refused) == 0 && !r.Drill {
		all.Upgrade.RollbackMS = r.Back.Open * 1000
	}
	all.Upgrade.NotChecked = append(all.Upgrade.NotChecked, r.Limits()...)
	all.Remarks = append(all.Remarks, r.Notes()...)
}

// checksOf returns the checks of one copy, with a cause for each finding so that each is accepted separately.
func (r *Result) checksOf(trial Trial, c report.Check, advice *report.Advice) []report.Check {
	if r.Backup != nil && r.Backup.KeysRejected {
		advice = &keysFail
	}
	for _, hit := range trial.Refused {
		c.Advice = advice
		id, isProbe := trial.KnownChanges[hit.Where]
		f := report.Finding{
			Cause: c.ID + "/" + hit.Where, Detail: fmt.Sprintf("sha256:%.4x", sha256.Sum256([]byte(hit.What))),
			Observed: []string{hit.Where + ": " + hit.What}, Confirms: id,
		}
		if isProbe {
			f.Advice = cmp.Or(upgrade.AdviceFor(id, r.From, r.To), &probeFails)
		}
		c.Findings = append(c.Findings, f)
	}

	// Accepting a failure must not turn what it left untested into a pass.
	untested := trial.Untried
	if untested == "" && trial.Whole == 0 {
		untested = "the copy did not become healthy, so it was not compared with this Vault"
	}
	if untested == "" && trial.Stopped {
		untested = "the failure ended the test of the copy, so the remaining steps did not run"
	}
	if c.Status == report.Failed && untested != "" && !r.Drill { // the failure of a drill cannot be accepted
		return []report.Check{c, upgrade.Proof(c.ID+"-complete", "the copy was fully tested", nil, untested)}
	}
	return []report.Check{c}
}

// Limits lists what was not checked, in addition to the checks without a result.
func (r *Result) Limits() (limits []string) {
	for _, u := range r.Unread {
		switch {
		case u.Blocks || u.Part == partRootProbes:
		case r.Drill && u.Part == behavior.Unsampled: // its counts include what the drill has created, unlike the contents
			limits = append(limits, u.Part+": the drill probes a sample")
		default:
			limits = append(limits, u.Part+": "+u.Why)
		}
	}
	const clients = "your clients and their leases: a copy is isolated from the network in both directions"
	switch {
	case !r.Drill:
		return append(limits, clients,
			"cluster-wide network policies (AdminNetworkPolicy, Calico, Cilium), which can allow egress to addresses that were not probed",
			"a cluster with mixed versions")
	case r.SnapshotBytes > 0: // otherwise, no copy has run
		return append(limits, clients)
	}
	return limits
}

// Notes states how much the rehearsal compared.
func (r *Result) Notes() (notes []string) {
	if r.Drill { // report.Drill has these
		return nil
	}
	if counts := r.counts(); len(counts) > 0 {
		notes = append(notes, "compared in the copies: "+strings.Join(counts, ", "))
	}
	if requests := r.requestCounts(); len(requests) > 0 {
		notes = append(notes, "probes sent to both versions: "+strings.Join(requests, ", "))
	}
	if r.Compared[userTest] > 0 {
		notes = append(notes, "your test ran against the new version")
	}
	if r.Backup != nil {
		notes = append(notes, "the copies restored "+r.Backup.describe())
	}
	return notes
}

func (r *Result) counts() []string {
	var all []string
	for _, p := range order {
		if n, read := r.Compared[string(p)]; read {
			all = append(all, countOf(n, p.label()))
		}
	}
	return all
}

func (r *Result) requestCounts() []string {
	var all []string
	for _, area := range behavior.Areas {
		comparesVersions := area == behavior.PathForms || area == behavior.RequestForms
		if n := r.Compared[string(area)]; n > 0 && !(r.Drill && comparesVersions) {
			all = append(all, countOf(n, string(area)))
		}
	}
	return all
}

// countOf takes the plural, because that is the key in the JSON output.
func countOf(n int, plural string) string {
	singular := strings.TrimSuffix(plural, "s")
	if stem, found := strings.CutSuffix(plural, "ies"); found {
		singular = stem + "y"
	}
	return english.CountOf(n, singular, plural)
}

func seconds(n float64) string {
	return time.Duration(n * float64(time.Second)).Round(100 * time.Millisecond).String()
}

// Summary returns the result for [report.Summary].
func (r *Result) Summary() *report.Report {
	s := &report.Report{Verdict: r.Answer.Verdict(), Upgrade: &report.Upgrade{}, Accepted: r.accepted, Ended: r.started}
	r.AddTo(s)
	s.Remarks = append(s.Remarks, r.copyNotes()...)
	if r.Drill {
		s.Upgrade.From = r.From
		return s
	}
	text := &s.Upgrade.Text
	text.Subject = fmt.Sprintf("Rehearsal of the upgrade from Vault %s to %s (%s)",
		r.From, cmp.Or(r.To, "another version"), r.New.Image)
	verified := report.TextList{Title: "Verified"}
	for _, c := range s.Checks {
		if c.Status == report.Passed {
			verified.Items = append(verified.Items, c.Assertion)
		}
	}
	text.Lists = []report.TextList{verified}
	text.Commands = []report.TextList{
		{Title: "Rollback procedure. Test the first step before you upgrade", Items: runbook.Lines(r.Runbook)},
	}
	return s
}

// copyNotes describes the snapshot, the restore and the isolation of the copies.
func (r *Result) copyNotes() (notes []string) {
	if r.Back.Whole > 0 {
		notes = append(notes, fmt.Sprintf("recovery takes %s from empty pods until Vault serves requests, and %s until it has %s. "+
			"Data written after the snapshot is lost",
			seconds(r.Back.Open), seconds(r.Back.Whole), english.Count(r.Back.Pods, "Raft voter")))
	}
	if r.SnapshotBytes > 0 && !r.Drill {
		notes = append(notes, "network isolation was confirmed before the restore of "+bounded.Size(r.SnapshotBytes)+
			": no pod of a copy reached the Kubernetes API server, or a listener that a control pod reached")
	}
	const egress = "the copies had the seal's credentials, and their NetworkPolicy allowed egress to "
	if len(r.ProxiedHosts) > 0 {
		notes = append(notes, egress+"a proxy for "+strings.Join(r.ProxiedHosts, " and "))
	} else if r.KeyService != "" {
		notes = append(notes, egress+"the key service "+r.KeyService)
	}
	return notes
}
