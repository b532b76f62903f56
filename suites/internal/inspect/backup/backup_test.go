package backup

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess/assesstest"
)

// outcome returns the status of OPS-36 for a result, and the reason.
func outcome(result assess.Result) (report.Status, string) {
	if len(result.Defects) > 0 {
		return report.Failed, strings.Join(assesstest.Defects(result), "\n")
	}
	if len(result.Gaps) > 0 {
		return report.Inconclusive, fmt.Sprint(result.Gaps)
	}
	return report.Passed, ""
}

func TestMaxAgeNeedsEvidence(t *testing.T) {
	source := func(schedule string, age time.Duration) Source {
		s := Source{Name: "CronJob", Created: now.Add(-100 * day), Succeeded: now.Add(-age)}
		s.Overdue = s.overdueBy(schedule, "")
		return s
	}
	stale, weekly, current := source("@hourly", 7*day), source("@weekly", 3*day), source("@hourly", time.Minute)
	agent, created := Source{Name: "agent", AgeUnknown: true}, Source{Name: "new", Created: now.Add(-time.Hour)}
	suspended := stale
	suspended.Suspended = true
	for name, c := range map[string]struct {
		sources  []Source
		denied   bool
		external string
		want     report.Status
	}{
		"stale":                    {sources: []Source{stale}, want: report.Failed},
		"stale, Velero denied":     {sources: []Source{stale}, denied: true, want: report.Failed},
		"stale, and an agent":      {sources: []Source{stale, agent}, want: report.Failed},
		"stale, and a new source":  {sources: []Source{stale, created}, want: report.Failed},
		"stale, and external":      {sources: []Source{stale}, external: "disks", want: report.Failed},
		"stale, and a current one": {sources: []Source{stale, current}, want: report.Passed},
		"suspended":                {sources: []Source{suspended}, want: report.Failed},
		"suspended, Velero denied": {sources: []Source{suspended}, denied: true, want: report.Inconclusive},
		"on schedule, too old":     {sources: []Source{weekly}, want: report.Failed},
		"too old, Velero denied":   {sources: []Source{weekly}, denied: true, want: report.Inconclusive},
		"too old, and external":    {sources: []Source{weekly}, external: "disks", want: report.Passed},
		"only an agent":            {sources: []Source{agent}, want: report.Inconclusive},
		"only a new source":        {sources: []Source{created}, want: report.Inconclusive},
		"none":                     {want: report.Failed},
		"none, Velero denied":      {denied: true, want: report.Inconclusive},
		"none, and external":       {external: "disks", want: report.Passed},
		"external, Velero denied":  {external: "disks", denied: true, want: report.Inconclusive},
	} {
		search, other := Search{Sources: c.sources}, Search{}
		if c.denied {
			other.Unchecked("for Velero Schedules", errors.New("forbidden"))
		}
		search.Merge(other)
		if got, reason := outcome(search.Evaluate(target.FileBackup{MaxAge: "26h", External: c.external}, now)); got != c.want {
			t.Errorf("%s: got %s (%s), want %s", name, got, reason, c.want)
		}
	}
}

func TestADeniedRequestIsInconclusive(t *testing.T) {
	for _, resource := range []string{"", "cronjobs", "jobs", "configmaps", "deployments", "schedules", "backups", "podvolumebackups", "datauploads"} {
		// Only its ConfigMap could show that this CronJob takes snapshots.
		script := cronJob(t, "ops", "nightly-backup", "command: [sh, /s/run.sh]", "{name: s, configMap: {name: scripts}}")
		snapshot := cronJob(t, "prod", "snapshot", save, "")
		snapshot.Status.LastSuccessfulTime = new(ago(time.Hour))
		client := fake.NewClientset(script, snapshot)
		api, objects := veleroWith(t, "", backupOf(0, "phase: Completed"), dataUpload("data-vault-0", "Completed"))
		deny := func(action clienttesting.Action) (bool, runtime.Object, error) {
			// The list of CronJobs in Vault's namespace is allowed.
			return resource != "cronjobs" || action.GetNamespace() == "", nil, apierrors.NewForbidden(action.GetResource().GroupResource(), "", errors.New("denied"))
		}
		client.PrependReactor("*", resource, deny)
		objects.PrependReactor("*", resource, deny)
		var search Search
		search.Merge(vault.CronJobs(t.Context(), client), vault.Agents(t.Context(), client), vault.Velero(t.Context(), api, objects))
		want := report.Inconclusive
		if resource == "" {
			want = report.Passed
		}
		if got, reason := outcome(search.Evaluate(target.FileBackup{}, now)); got != want || !strings.Contains(reason, resource) {
			t.Errorf("with %q denied, got %s (%s), want %s and the name of the resource", resource, got, reason, want)
		}
	}
}
