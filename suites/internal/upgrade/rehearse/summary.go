package rehearse

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/runbook"
)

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
	if r.SnapshotBytes > 0 {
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
