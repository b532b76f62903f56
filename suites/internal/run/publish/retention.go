package publish

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// mayBeRunning is longer than any run, including its cleanup.
const mayBeRunning = 13 * time.Hour

// runID captures the prefix of a gate or a drill, and the start time. Their IDs from earlier releases have no suffix.
var runID = regexp.MustCompile(`^([a-z-]*)(\d{8}t\d{6})(?:-[0-9a-f]+)?$`)

// parseID returns the zero time if name is not the ID of a run.
func parseID(name string) (prefix string, started time.Time) {
	match := runID.FindStringSubmatch(name)
	if match == nil {
		return "", time.Time{}
	}
	started, _ = time.Parse("20060102t150405", match[2])
	return match[1], started
}

// DropOlder deletes the oldest runs of the same job and Vault as r, so that o.Keep remain, including r. Zero keeps all.
func (o Outputs) DropOlder(r *report.Report) {
	if o.Keep == 0 {
		return
	}
	entries, err := os.ReadDir(o.Artifacts)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	var older []string
	for _, e := range entries {
		dir := filepath.Join(o.Artifacts, e.Name())
		if e.IsDir() && e.Name() != r.RunID && precedes(dir, r) {
			older = append(older, dir)
		}
	}
	for _, dir := range older[:max(0, len(older)+1-o.Keep)] {
		err = errors.Join(err, dropUnlessNeeded(dir, r))
	}
	if err != nil {
		slog.Warn("cannot delete old runs", "reason", err.Error())
	}
}

// precedes reports whether dir is an earlier run of the same job and Vault as r. What that run did not record counts as
// the same, because nothing else would delete it.
func precedes(dir string, r *report.Report) bool {
	ownPrefix, _ := parseID(r.RunID)
	prefix, started := parseID(filepath.Base(dir))
	if started.IsZero() || started.After(r.Started) || prefix != ownPrefix {
		return false
	}
	if prefix == "" && !exists(dir, conformance.TimelineFile) { // the user's own directory
		return false
	}
	old, err := report.Load(dir)
	if err != nil {
		return true
	}
	same := func(recorded, own string) bool { return recorded == "" || recorded == own }
	sameJob := prefix != "" || old.Profile == r.Profile // a gate's profile contains its versions
	return sameJob && same(old.Target.Cluster, r.Target.Cluster) && same(old.Target.Namespace, r.Target.Namespace)
}

// dropUnlessNeeded keeps the baseline of r, a run that may be in progress, and one whose faults were not reverted.
func dropUnlessNeeded(dir string, r *report.Report) error {
	id := filepath.Base(dir)
	if r.Baseline != nil && r.Baseline.RunID == id {
		return nil
	}
	_, started := parseID(id)
	if !exists(dir, report.JSONFile) && r.Started.Sub(started) < mayBeRunning {
		return nil
	}
	open, err := fault.OpenIn(filepath.Join(dir, fault.JournalFile))
	if err != nil || len(open) > 0 {
		return err
	}
	slog.Info("deleting an old run", "run", id)
	return os.RemoveAll(dir)
}

func exists(dir, file string) bool {
	_, err := os.Stat(filepath.Join(dir, file))
	return err == nil
}
