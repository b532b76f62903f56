package vaultcopy

import (
	"fmt"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/behavior"
)

// Report returns a report of only the copies.
func (r *Result) Report() *report.Report {
	all := &report.Report{Ended: r.started, Accepted: r.accepted, Upgrade: &report.Upgrade{From: r.From, To: r.To}}
	r.AddTo(all)
	report.Judge(all, nil)
	return all
}

// AddTo adds the checks of the copies, their measurements and their limits to the report of an upgrade or a drill.
func (r *Result) AddTo(all *report.Report) {
	all.Checks = append(all.Checks, r.checks()...)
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
	all.Upgrade.NotChecked = append(all.Upgrade.NotChecked, r.limits()...)
	all.Remarks = append(all.Remarks, r.notes()...)
}

// limits lists what was not checked, in addition to the checks without a result.
func (r *Result) limits() (limits []string) {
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

// notes describe the restore and, for an upgrade, what was compared and how the copies were isolated.
func (r *Result) notes() (notes []string) {
	if r.Back.Whole > 0 {
		notes = append(notes, fmt.Sprintf("recovery takes %s from empty pods until Vault serves requests, and %s until it has %s. "+
			"Data written after the snapshot is lost",
			seconds(r.Back.Open), seconds(r.Back.Whole), english.Count(r.Back.Pods, "Raft voter")))
	}
	if r.Drill { // report.Drill has its contents
		return notes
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

// countOf takes the plural, because that is the key in Result.Compared.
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
