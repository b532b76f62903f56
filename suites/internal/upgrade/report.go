package upgrade

import (
	"fmt"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/vaultversion"
)

// Section returns the checks and the acceptances for a report that has other steps too. Unlike in [Result.Report], a
// failed check has its headline and its fix as advice.
func (r *Result) Section() ([]report.Check, []report.Acceptance) {
	checks := r.checks()
	for i, c := range checks {
		if c.Status != report.Failed {
			continue
		}
		checks[i].Advice = &report.Advice{Problem: "the new version failed in the test pod"}
		at := slices.IndexFunc(r.Findings, func(f Finding) bool { return f.ID == c.ID })
		if at >= 0 {
			checks[i].Advice = r.Findings[at].remediation()
		}
		for j, f := range c.Findings {
			if c.ID == newVersionID && r.TestPod != nil && j < len(r.TestPod.Refused) {
				c.Findings[j].Confirms = r.predictedBy(r.TestPod.Refused[j])
			}
			if f.Cause == c.ID+uncheckedCause {
				c.Findings[j].Advice = &report.Advice{Problem: "not fully checked: " + c.Assertion}
			}
		}
	}
	return checks, r.accepted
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

// Limits lists what was not checked, in addition to the checks without a result.
func (r *Result) Limits() (limits []string) {
	if r.TestPod == nil {
		limits = append(limits, "whether the new image accepts this Vault's configuration, because the test pod is turned off")
	}
	for _, u := range r.Unread {
		if len(u.hidden) == 0 {
			limits = append(limits, u.Part+": "+u.Why)
		}
	}
	return limits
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
	if r.Answer() != No {
		return false
	}
	if r.TestPod != nil && r.TestPod.Version == "" && len(r.TestPod.Refused) > 0 {
		return true
	}
	evaluated := r.Report()
	return slices.ContainsFunc(r.Findings, func(f Finding) bool {
		return f.Effect == EffectStart && !evaluated.Accepts(report.Check{ID: f.ID, Findings: Causes(f.ID, f.Hits, r.workload)})
	})
}

// LacksPermissions reports whether the answer is CANNOT TELL, and a denied request is one of the reasons.
func (r *Result) LacksPermissions() bool {
	denied := slices.ContainsFunc(r.Unread, func(u Unread) bool { return u.Blocks && u.denied })
	return r.Answer() == Unsure && (denied || r.TestPod != nil && r.TestPod.denied)
}

// Summary returns the result for [report.Summary].
func (r *Result) Summary() *report.Report {
	to := r.To
	if r.ToProduct != r.Product {
		to = productName(r.ToProduct) + " " + to
	}
	s := r.Report()
	s.Checks, _ = r.Section()
	for i, c := range s.Checks {
		if c.Status == report.Skipped { // the user needs the source for a manual check
			s.Checks[i].Reason += ". Source: " + c.Source
		}
	}
	s.Upgrade = &report.Upgrade{NotChecked: r.Limits()}
	s.Upgrade.Text.Subject = fmt.Sprintf("Check of the upgrade from %s %s to %s (%s)", productName(r.Product), r.From, to, r.Image)
	var overruled []string
	for _, f := range r.Overruled {
		overruled = append(overruled, fmt.Sprintf("%s: %s (%s)", f.ID, f.Title, hitsText(f.Hits)))
	}
	s.Upgrade.Text.Lists = []report.TextList{{Title: "Dismissed for this image, because the test pod worked", Items: overruled}}
	if len(r.Passed) > 0 {
		s.Remarks = append(s.Remarks, "ruled out for this Vault: "+english.Count(len(r.Passed), "known change"))
	}
	if note := r.Maintenance().Note; note != "" {
		s.Remarks = append(s.Remarks, note)
	}
	if r.TestPod != nil {
		s.Remarks = append(s.Remarks, r.TestPod.notes()...)
		differences := report.TextList{Title: "The test pod differed from the next restart", Items: r.TestPod.Replaced}
		s.Upgrade.Text.Lists = append(s.Upgrade.Text.Lists, differences)
	}
	return s
}

func (t *TestPodResult) notes() (notes []string) {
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
