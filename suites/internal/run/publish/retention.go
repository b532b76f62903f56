package publish

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
)

// timedID matches the run ID of a gate or a drill: the job, and its start time.
var timedID = regexp.MustCompile(`^(.+)-\d{8}t\d{6}$`)

// DropOlder deletes the oldest reports of a gate or a drill, so that keep of them remain, including that of runID. It
// leaves the reports of other jobs, such as the rollback script of an upgrade. Zero keeps all.
func DropOlder(artifacts, runID string, keep int) error {
	if keep == 0 {
		return nil
	}
	entries, err := os.ReadDir(artifacts)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	job := func(id string) string { return timedID.ReplaceAllString(id, "$1/") }
	others := slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return !e.IsDir() || e.Name() == runID || job(e.Name()) != job(runID) })
	for _, old := range others[:max(0, len(others)+1-keep)] {
		slog.Info("deleting an old run", "run", old.Name(), "keep", keep)
		err = errors.Join(err, os.RemoveAll(filepath.Join(artifacts, old.Name())))
	}
	return err
}
