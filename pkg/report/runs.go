package report

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

const (
	// mostRuns limits the runs that are compared or drawn, and mostRunsInFolder those that the history page reads from one
	// directory, because all runs are kept by default.
	mostRuns, mostRunsInFolder = 365, 2000
	// folderDepth finds the runs in a copy such as production/artifacts.
	folderDepth = 2
)

// TestsDir is the directory in the artifacts for the records of Go tests. They certify nothing, so they are no runs.
const TestsDir = "tests"

// SkippedRun is the directory of a run whose report cannot be read.
type SkippedRun struct{ Name, Reason string }

// ReadRuns reads the reports of the latest 365 runs in an artifacts directory, oldest first, except those of upgrades
// and drills. To save memory, their checks have only their identity, result, reason and findings. A directory that does
// not exist has no runs.
func ReadRuns(artifacts string) (runs []*Report, skipped []SkippedRun, err error) {
	reader := runReader{root: artifacts, limit: mostRuns}
	err = reader.read(".", 0)
	return reader.sorted(), reader.skipped, err
}

// runReader collects the reports below a directory.
type runReader struct {
	root     string
	limit    int  // for each folder
	overview bool // it also reads upgrades and drills, and reports the runs beyond the limit
	runs     []*Report
	skipped  []SkippedRun
}

// read reads the runs in a folder of root, and in depth levels of folders below it.
func (rr *runReader) read(folder string, depth int) error {
	entries, err := os.ReadDir(filepath.Join(rr.root, folder))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("listing the runs: %w", err)
	}
	count := 0
	for _, entry := range slices.Backward(entries) { // a run ID starts with the time
		if !entry.IsDir() {
			continue
		}
		name := filepath.Join(folder, entry.Name())
		skip := func(reason string) { rr.skipped = append(rr.skipped, SkippedRun{name, reason}) }
		if count == rr.limit {
			if rr.overview {
				skip("and earlier runs: their directory has too many. Use one directory for each cluster")
			}
			break
		}
		r, err := Load(filepath.Join(rr.root, name))
		switch {
		case err == nil && (r.Started.IsZero() || r.Verdict == ""):
			skip(JSONFile + " has no start time or no verdict")
		case err == nil && r.Upgrade != nil && !rr.overview: // not a certification
		case err == nil:
			r.dropDetails()
			rr.runs, count = append(rr.runs, r), count+1
		case !errors.Is(err, fs.ErrNotExist):
			skip(err.Error())
		case exists(filepath.Join(rr.root, name, timeline.File)):
			skip("no " + JSONFile + ": the run was killed or is in progress")
		case depth > 0 && entry.Name() != TestsDir:
			err = rr.read(name, depth-1)
			if err != nil {
				skip(err.Error())
			}
		}
	}
	return nil
}

// sorted returns the runs, oldest first. It omits duplicates, such as a copy that followed the link to the latest run.
func (rr *runReader) sorted() []*Report {
	slices.Reverse(rr.runs)
	slices.SortStableFunc(rr.runs, byStart)
	return slices.CompactFunc(rr.runs, func(a, b *Report) bool {
		return a.RunID == b.RunID && a.Started.Equal(b.Started) && reflect.DeepEqual(a.Target, b.Target)
	})
}

func byStart(a, b *Report) int { return a.Started.Compare(b.Started) }

func (r *Report) dropDetails() {
	for i, c := range r.Checks {
		r.Checks[i] = Check{
			ID: c.ID, Area: c.Area, Level: c.Level, Title: c.Title, Advice: c.Advice, Findings: c.Findings,
			Status: c.Status, Reason: c.Reason, Verified: c.Verified, BlockedBy: c.BlockedBy, Inapplicable: c.Inapplicable,
		}
	}
	for i := range r.Faults {
		r.Faults[i].Diagnosis = nil
	}
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
