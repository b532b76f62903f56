package rehearse

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/bounded"
	"github.com/vaultproof/vaultproof/pkg/english"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/behavior"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/runbook"
)

// Print writes the result as text.
func (r *Result) Print(w io.Writer) error {
	var failed []error
	line := func(format string, args ...any) {
		_, err := bounded.Fprintf(w, format+"\n", args...)
		failed = append(failed, err)
	}
	trial := func(title string, t Trial, success string) {
		pods := fmt.Sprintf("all %d pods", t.Pods)
		if t.Pods == 1 {
			pods = "one pod"
		}
		line("\n  %s (%s)", title, t.Image)
		switch {
		case t.Untried != "":
			line("           Not fully tested: %s", t.Untried)
		case len(t.Refused) == 0:
			line("           The copy restored the snapshot, was unsealed with this Vault's keys, and %s %s.", success, pods)
		}
		for _, hit := range t.Refused {
			line("           - %s: %s", hit.Where, hit.What)
		}
	}
	answer, restore, inventory := strings.ToUpper(string(r.Answer)), "A rollback", "Compared"
	newHas := r.dataClaim("this Vault") + ". Confirmed on"
	backHas := newHas
	if r.Backup != nil {
		newHas, backHas = r.dataClaim("the copy on the current version")+". Confirmed on", "formed a healthy cluster of"
	}
	if r.Drill {
		restore, inventory = "Recovery", "Restored"
		line("\n  Restore drill for Vault %s: %s", r.From, answer)
		trial("Restore", r.Back, backHas)
	} else {
		line("\n  From Vault %s to %s (%s), rehearsed on a copy: %s", r.From, cmp.Or(r.To, "another version"), r.New.Image, answer)
		if r.Coverage != nil {
			line("  %s.", r.Coverage.String())
		}
		if r.Limited {
			line("  %s.", LimitedNotice)
		}
		trial("New version", r.New, newHas)
		trial("Rollback", r.Back, backHas)
	}
	line("")
	if r.Outage > 0 {
		line("  Expected outage: %s per leader change, plus the time that your clients need to find the new active pod.", seconds(r.Outage))
	}
	if r.Back.Whole > 0 && r.Back.Pods == 1 {
		line("  %s takes %s from an empty pod until Vault serves requests. Data written after the snapshot is lost.", restore, seconds(r.Back.Open))
	} else if r.Back.Whole > 0 {
		line("  %s takes %s from empty pods until Vault serves requests, and %s until all pods are Raft voters. Data written after the snapshot is lost.", restore, seconds(r.Back.Open), seconds(r.Back.Whole))
	}
	if r.SnapshotBytes > 0 {
		line("  Network isolation was confirmed before the restore: a control pod reached a listener that simulates a database, and no pod of a copy reached it or the Kubernetes API server.")
	}
	if len(r.ProxiedHosts) > 0 {
		line("  The copies had the seal's credentials, and their NetworkPolicy allowed egress to a proxy for %s.", strings.Join(r.ProxiedHosts, " and "))
	} else if r.KeyService != "" {
		line("  The copies had the seal's credentials, and their NetworkPolicy allowed egress to the key service %s.", r.KeyService)
	}
	if r.Backup != nil && !r.Backup.Taken.IsZero() {
		line("  %s is %s.", r.Backup.File, r.Backup.describe())
	} else if r.SnapshotBytes > 0 {
		line("  The snapshot is %s and took %s.", bounded.Size(r.SnapshotBytes), seconds(r.SnapshotSeconds))
	}
	if len(r.Compared) > 0 {
		line("\n  %s: %s.", inventory, strings.Join(r.counts(), ", "))
	}
	if requests := r.requestCounts(); len(requests) > 0 {
		line("  Probes sent to both versions: %s.", strings.Join(requests, ", "))
	}
	if r.Compared[userTest] > 0 {
		line("  Your test ran against the new version.")
	}
	if len(r.Changed) > 0 {
		line("\n  Warning: check whether a client depends on these differences:")
	}
	for _, hit := range r.Changed {
		line("           - %s: %s.", hit.Where, hit.What)
	}
	line("\n  Not checked:")
	for _, u := range r.Unread {
		line("           - %s: %s.", u.Part, u.Why)
	}
	for _, never := range notRehearsed {
		line("           - %s.", never)
	}
	if r.Drill {
		line("           - an upgrade: a drill uses only the current version.\n")
		return errors.Join(failed...)
	}
	line("           - a cluster with mixed versions, which `vaultproof upgrade check` does not test either.")
	line("\n  Rollback procedure for this Vault. Test the first step before you upgrade:")
	for _, command := range runbook.Lines(r.Runbook) {
		if strings.HasPrefix(command, "# ") {
			line("")
		}
		for text := range strings.SplitSeq(command, "\n") {
			line("  %s", text)
		}
	}
	line("")
	return errors.Join(failed...)
}

// notRehearsed lists what a copy can never test.
var notRehearsed = []string{
	"your clients and their leases: a copy is isolated from the network in both directions",
	"cluster-wide network policies (AdminNetworkPolicy, Calico, Cilium), which can allow egress to addresses that were not probed",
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
		if n := r.Compared[string(area)]; n > 0 {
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
