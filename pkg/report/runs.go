package report

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// mostRuns limits the time and the memory of ReadRuns, because all runs are kept by default.
const mostRuns = 365

// SkippedRun is the directory of a run whose report cannot be read.
type SkippedRun struct{ Name, Reason string }

// ReadRuns reads the reports of the latest 365 runs in an artifacts directory, oldest first. To save memory, their
// checks have only their identity, result, reason and findings. A directory that does not exist has no runs.
func ReadRuns(artifacts string) (runs []*Report, skipped []SkippedRun, err error) {
	entries, err := os.ReadDir(artifacts)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, fmt.Errorf("listing the runs: %w", err)
	}
	for _, entry := range slices.Backward(entries) { // a run ID starts with the time
		if !entry.IsDir() || len(runs) == mostRuns {
			continue
		}
		dir := filepath.Join(artifacts, entry.Name())
		r, err := Load(dir)
		switch {
		case err == nil && (r.Started.IsZero() || r.Verdict == ""):
			skipped = append(skipped, SkippedRun{entry.Name(), JSONFile + " has no start time or no verdict"})
		case err == nil && r.Upgrade != nil: // not a certification
		case err == nil:
			for i, c := range r.Checks {
				r.Checks[i] = Check{
					ID: c.ID, Area: c.Area, Level: c.Level, Title: c.Title, Advice: c.Advice, Findings: c.Findings,
					Status: c.Status, Reason: c.Reason, Verified: c.Verified, BlockedBy: c.BlockedBy, Inapplicable: c.Inapplicable,
				}
			}
			for i := range r.Faults {
				r.Faults[i].Diagnosis = nil
			}
			runs = append(runs, r)
		case !errors.Is(err, fs.ErrNotExist):
			skipped = append(skipped, SkippedRun{entry.Name(), err.Error()})
		case exists(filepath.Join(dir, timeline.File)):
			skipped = append(skipped, SkippedRun{entry.Name(), "no " + JSONFile + ": the run was killed or is in progress"})
		}
	}
	slices.Reverse(runs)
	slices.SortStableFunc(runs, func(a, b *Report) int { return a.Started.Compare(b.Started) })
	return runs, skipped, nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// SameSeries reports whether two runs tested the same Vault with the same profile. A run that failed before it found
// the Vault matches any Vault, unless its trend names one.
func (r *Report) SameSeries(other *Report) bool {
	matches := func(a, b string) bool { return a == b || a == "" || b == "" }
	cluster, namespace := r.location()
	otherCluster, otherNamespace := other.location()
	return r.Profile == other.Profile && matches(cluster, otherCluster) && matches(namespace, otherNamespace)
}

func (r *Report) location() (cluster, namespace string) {
	if r.Trend != nil {
		return r.Trend.Cluster, r.Trend.Namespace
	}
	return r.Target.Cluster, r.Target.Namespace
}
