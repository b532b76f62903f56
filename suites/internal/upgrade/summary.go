package upgrade

import (
	"fmt"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/report"
)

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
	if r.Twin != nil {
		s.Remarks = append(s.Remarks, r.Twin.notes()...)
		differences := report.TextList{Title: "The test pod differed from the next restart", Items: r.Twin.Replaced}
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
