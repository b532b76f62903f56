package upgrade

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/experiment"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/maintenance"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
	"github.com/vaultproof/vaultproof/suites/internal/vaultversion"
)

// Conclude names the report of a step (gate, rehearse, run or watch), and gives it a verdict.
func Conclude(r *report.Report, step string) {
	r.RunID = "upgrade-" + step + "-" + experiment.NewID(r.Started)
	// Evidence identifies the step and the versions by the profile.
	r.Profile = fmt.Sprintf("upgrade %s from %s to %s", step, cmp.Or(r.Upgrade.From, "unknown"), cmp.Or(r.Upgrade.To, "unknown"))
	report.Judge(r, nil)
}

// Report returns a report of only the check.
func (r *Result) Report() *report.Report {
	all := &report.Report{
		Started: r.Started, Ended: r.Ended, Target: r.target, Upgrade: &report.Upgrade{From: r.From, To: r.To, Image: r.Image},
	}
	all.Target.Images = map[string]string{}
	maps.Copy(all.Target.Images, r.target.Images)
	if r.TestPod != nil && r.TestPod.ImageID != "" {
		all.Target.Images[r.Image] = r.TestPod.ImageID
	} else if strings.Contains(r.Image, "@") {
		all.Target.Images[r.Image] = r.Image
	}
	r.AddTo(all)
	report.Judge(all, nil)
	return all
}

// AddTo adds the checks, their acceptances, the limits and the notes to the report of an upgrade. Blocking changes are
// MUST checks, and others are SHOULD.
func (r *Result) AddTo(all *report.Report) {
	for _, c := range r.checks() {
		repeats := func(earlier report.Check) bool { // the manifests may have the same warning
			return earlier.ID == c.ID && (c.ID == maintenance.CheckID || c.ID == nextstart.ElectionCheckID && earlier.Status == report.Passed)
		}
		if !slices.ContainsFunc(all.Checks, repeats) {
			all.Checks = append(all.Checks, r.withAdvice(c))
		}
	}
	for _, a := range r.accepted {
		if !slices.Contains(all.Accepted, a) {
			all.Accepted = append(all.Accepted, a)
		}
	}
	u := all.Upgrade
	if pod := r.TestPod; pod == nil {
		u.NotChecked = append(u.NotChecked, "whether the new image accepts this Vault's configuration, because the test pod is turned off")
	} else if pod.Version != "" || len(pod.Replaced) > 0 {
		u.TestPod = &report.TestPod{Version: pod.Version, Accepted: pod.Taken, Differences: pod.Replaced}
	}
	for _, unread := range r.Unread {
		if len(unread.hidden) == 0 { // otherwise a check has no result
			u.NotChecked = append(u.NotChecked, unread.Part+": "+unread.Why)
		}
	}
	all.Remarks = slices.Concat(all.Remarks, r.notes(), r.TestPod.notes())
}

// withAdvice gives a failed check its headline and its fix, and a manual one its source.
func (r *Result) withAdvice(c report.Check) report.Check {
	if c.Status == report.Skipped {
		c.Reason += ". Source: " + c.Source
	}
	if c.Status != report.Failed {
		return c
	}
	c.Advice = &report.Advice{Problem: "the new version failed in the test pod"}
	if at := slices.IndexFunc(r.Findings, func(f Finding) bool { return f.ID == c.ID }); at >= 0 {
		c.Advice = r.Findings[at].remediation()
	}
	for i, f := range c.Findings {
		if c.ID == newVersionID && r.TestPod != nil && i < len(r.TestPod.Refused) {
			c.Findings[i].Confirms = r.predictedBy(r.TestPod.Refused[i])
		}
		if f.Cause == c.ID+uncheckedCause {
			c.Findings[i].Advice = &report.Advice{Problem: "not fully checked: " + c.Assertion}
		}
	}
	return c
}

// predictedBy returns the ID of the finding that predicts a failure in the test pod, or "" if no finding does.
func (r *Result) predictedBy(refused Hit) string {
	for _, f := range r.Findings {
		look := searches[f.Look]
		if look == nil || !look.testable {
			continue
		}
		for _, hit := range f.Hits {
			predicted := "startup"
			switch look.in[0] {
			case partAudit:
				predicted = hit.cause.ID
			case partPolicies:
				predicted = strings.Replace(hit.cause.ID, "duplicate/", "policy/", 1)
			}
			if predicted == refused.cause.ID {
				return f.ID
			}
		}
	}
	return ""
}

func (c Change) remediation() *report.Advice {
	advice := &report.Advice{Problem: c.Title, Fix: c.Fix}
	if c.Keep != "" {
		advice.Fix += ". Or keep the old behavior: " + c.Keep
	}
	return advice
}

// AdviceFor returns the title and the fix of a built-in change, or nil unless it lies between the two versions.
func AdviceFor(id, from, to string) *report.Advice {
	changes, _ := Changes("") // the embedded list is valid
	at := slices.IndexFunc(changes, func(c Change) bool { return c.ID == id })
	versions, err := vaultversion.ParseAll(from, to)
	if at < 0 || err != nil || !changes[at].Concerns(versions[0], versions[1]) {
		return nil
	}
	return changes[at].remediation()
}

// AcceptedFindings describes each finding that would block the upgrade without its acceptance.
func (r *Result) AcceptedFindings() (all []string) {
	evaluated := r.Report()
	for _, c := range evaluated.Checks {
		if c.Status != report.Failed || c.Level == report.Should || !evaluated.Accepts(c) {
			continue
		}
		a, _ := evaluated.AcceptanceOf(c.ID, c.Findings[0])
		all = append(all, c.ID+": "+c.Reason+" ("+a.String()+")")
	}
	slices.Sort(all)
	return all
}

// PreventsStart reports whether Vault would not start with the new version, for a reason that is not accepted.
func (r *Result) PreventsStart() bool {
	evaluated := r.Report()
	if evaluated.Answer() != report.No {
		return false
	}
	if r.TestPod != nil && r.TestPod.Version == "" && len(r.TestPod.Refused) > 0 {
		return true
	}
	return slices.ContainsFunc(r.Findings, func(f Finding) bool {
		return f.Effect == EffectStart && !evaluated.Accepts(report.Check{ID: f.ID, Findings: Causes(f.ID, f.Hits, r.workload)})
	})
}

// LacksPermissions reports whether the answer is CANNOT TELL, and a denied request is one of the reasons.
func (r *Result) LacksPermissions() bool {
	denied := slices.ContainsFunc(r.Unread, func(u Unread) bool { return u.Blocks && u.denied })
	return r.Report().Answer() == report.CannotTell && (denied || r.TestPod != nil && r.TestPod.denied)
}

func (r *Result) notes() (notes []string) {
	if r.involvesOpenBao() {
		notes = append(notes, fmt.Sprintf("the upgrade is from %s %s to %s %s", productName(r.Product), r.From, productName(r.ToProduct), r.To))
	}
	for _, f := range r.Overruled {
		notes = append(notes, fmt.Sprintf("%s: dismissed for this image, because the test pod worked: %s (%s)", f.ID, f.Title, hitsText(f.Hits)))
	}
	if len(r.Passed) > 0 {
		notes = append(notes, "ruled out for this Vault: "+english.Count(len(r.Passed), "known change"))
	}
	if note := r.Maintenance().Note; note != "" {
		notes = append(notes, note)
	}
	return notes
}

func (t *TestPodResult) notes() (notes []string) {
	if t == nil {
		return nil
	}
	if t.Taken > 0 {
		notes = append(notes, fmt.Sprintf(
			"the new version accepted %d items of this Vault's configuration, policies, audit devices and mounts", t.Taken))
	}
	switch {
	case t.Reached != "":
		notes = append(notes, "network isolation of the test pod could not be confirmed: "+t.Reached+
			". The test pod had none of this Vault's secrets: it used its own keys, certificate and data")
	case t.Version != "":
		notes = append(notes, "network isolation of the test pod was confirmed")
	}
	return notes
}
