package run

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// dropOld deletes the oldest runs in the artifacts directory, so that Options.Keep runs remain, including this one. It
// keeps runs that are still needed, and files that do not belong to a run.
func (a *archive) dropOld() error {
	if a.plan.opts.Keep == 0 {
		return nil
	}
	runs, err := runsIn(a.plan.opts.Artifacts)
	if err != nil {
		return err
	}
	var errs []error
	for _, id := range runs[:max(0, len(runs)+1-a.plan.opts.Keep)] {
		needed, err := a.mustKeep(id)
		if err == nil && !needed {
			slog.Info("deleting an old run", "run", id, "keep", a.plan.opts.Keep)
			err = os.RemoveAll(filepath.Join(a.plan.opts.Artifacts, id))
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("deleting run %s: %w", id, err))
		}
	}
	return errors.Join(errs...)
}

// runsIn lists the IDs of the runs in a directory, oldest first.
func runsIn(artifacts string) ([]string, error) {
	entries, err := os.ReadDir(artifacts)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("listing earlier runs: %w", err)
	}
	var runs []string
	for _, e := range entries {
		_, timed := begunAt(e.Name())
		if _, err := os.Stat(filepath.Join(artifacts, e.Name(), conformance.TimelineFile)); err == nil && timed && e.IsDir() {
			runs = append(runs, e.Name())
		}
	}
	return runs, nil
}

// mustKeep reports whether an earlier run must be kept: it is the baseline of this run, its journal has faults that were
// not reverted, or it may still be running.
func (a *archive) mustKeep(id string) (bool, error) {
	if a.baseline != nil && a.baseline.RunID == id {
		return true, nil
	}
	dir := filepath.Join(a.plan.opts.Artifacts, id)
	open, err := fault.OpenIn(filepath.Join(dir, fault.JournalFile))
	if err != nil || len(open) > 0 {
		return true, err
	}
	_, err = os.Stat(filepath.Join(dir, report.JSONFile)) // written when the run ends
	begun, _ := begunAt(id)
	return err != nil && a.started.Sub(begun) < longestRun+finishTimeout, nil
}

// begunAt parses the start time from a run ID. It returns false if id is not a run ID.
func begunAt(id string) (time.Time, bool) {
	stamp, _, dashed := strings.Cut(id, "-")
	begun, err := time.Parse("20060102t150405", stamp)
	return begun, dashed && err == nil
}
