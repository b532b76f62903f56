package vaultcopy

import (
	"crypto/sha256"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/report"
)

var (
	probeDiffers = report.Advice{Problem: "check whether this affects your clients"}
	probeFails   = report.Advice{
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

// checks returns a check for each copy, and one for each part whose omission prevents a pass.
func (r *Result) checks() (checks []report.Check) {
	if r.Drill {
		checks = r.drillChecks()
	} else {
		checks = append(r.upgradeChecks(), r.rollbackChecks()...)
	}
	for _, u := range r.Unread {
		if u.Part == partRootProbes {
			checks = append(checks, rootProbesCheck(u))
		} else if u.Blocks {
			id := "rehearse-" + strings.ReplaceAll(u.Part, " ", "-")
			checks = append(checks, report.UpgradeCheck(id, "checked in the copies: "+u.Part, "", u.Part+": "+u.Why))
		}
	}
	return checks
}

func (r *Result) upgradeChecks() []report.Check {
	reference := "this Vault"
	if r.Backup != nil {
		reference = "a copy on the current version"
	}
	assertion := "a copy on the new version " + r.dataClaim(reference)
	if len(r.requestCounts()) > 0 {
		assertion += ", and responds to the probes as the current version does"
	}
	if r.Compared[userTest] > 0 {
		assertion += ", and passes your test"
	}
	c := r.checkOf(r.New, report.RehearseNewID, assertion, &newVersionFails)
	for _, hit := range r.Changed {
		w := report.Warning{Check: c.ID, Text: hit.String(), Cause: r.New.KnownChanges[hit.Where], Advice: &probeDiffers}
		c.Warnings, c.WarningDetails = append(c.Warnings, w.Text), append(c.WarningDetails, w)
	}
	return withCompleteness(c, r.New)
}

func (r *Result) rollbackChecks() []report.Check {
	assertion := "a copy on the current version " + r.dataClaim("this Vault") + ", so a rollback works"
	if r.Backup != nil {
		assertion = "a copy on the current version restores " + r.Backup.describe()
	}
	return withCompleteness(r.checkOf(r.Back, report.RehearseBackID, assertion, &rollbackFails), r.Back)
}

// checkOf returns the check of one copy, with a cause for each finding so that each is accepted separately.
func (r *Result) checkOf(trial Trial, id, assertion string, advice *report.Advice) report.Check {
	var observed []string
	var findings []report.Finding
	for _, hit := range trial.Refused {
		change, isProbe := trial.KnownChanges[hit.Where]
		f := report.Finding{
			Cause: id + "/" + hit.Where, Detail: fmt.Sprintf("sha256:%.4x", sha256.Sum256([]byte(hit.What))),
			Observed: []string{hit.String()}, Confirms: change,
		}
		if isProbe {
			f.Advice = &probeFails
		}
		observed, findings = append(observed, hit.String()), append(findings, f)
	}
	if r.Backup != nil && r.Backup.KeysRejected {
		advice = &keysFail
	}
	c := report.UpgradeCheck(id, assertion, strings.Join(observed, "; "), trial.Untried)
	if c.Status == report.Failed {
		c.Findings, c.Advice = findings, advice
	}
	return c
}

// withCompleteness adds a check for what a failure has left untested, which accepting it must not turn into a pass.
func withCompleteness(c report.Check, trial Trial) []report.Check {
	untested := trial.Untried
	if untested == "" && trial.Whole == 0 {
		untested = "the copy did not become healthy, so it was not compared with this Vault"
	}
	if untested == "" && trial.Stopped {
		untested = "the failure ended the test of the copy, so the remaining steps did not run"
	}
	if c.Status != report.Failed || untested == "" {
		return []report.Check{c}
	}
	return []report.Check{c, report.UpgradeCheck(c.ID+"-complete", "the copy was fully tested", "", untested)}
}

// dataClaim states that a copy equals a reference, as far as it was compared.
func (r *Result) dataClaim(reference string) string {
	isData := func(u Unread) bool { return u.Part == partDeniedEngines || slices.Contains(order, part(u.Part)) }
	if slices.ContainsFunc(r.Unread, isData) {
		return "matches " + reference + " in the parts that were compared"
	}
	return "has the same data as " + reference
}

func (b *Backup) describe() string {
	if b.Taken.IsZero() {
		return "the snapshot file"
	}
	return fmt.Sprintf("the snapshot of %s (%s old)", b.Taken.Format(time.RFC3339), seconds(math.Round(b.AgeSeconds)))
}
