package vaultcopy

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/vaultproof/vaultproof/bootstrap/migration"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// DrillID is the main check of a drill.
const DrillID = "restore-drill"

// errUnusable means that a copy must not or cannot use a backup, which may still be a good one.
var errUnusable = errors.New("the backup was not used")

// Precheck returns the result of a drill with a Shamir seal, if its archive and its keys decide it without a cluster.
// Otherwise it returns nil.
func Precheck(ctx context.Context, opts Options) *Result {
	r := newResult("", opts)
	if r.rejects(opts.Archive.openWith(ctx, &original{unseal: opts.Keys})) {
		return r
	}
	return nil
}

// rejects records the error of [Archive.openWith], and reports whether there is one.
func (r *Result) rejects(err error) bool {
	switch {
	case errors.Is(err, errUnusable):
		r.Back.Untried = err.Error()
	case errors.Is(err, migration.ErrKeys):
		r.Back.Refused, r.Backup.KeysRejected = []Hit{{Where: "the keys file", What: err.Error()}}, true
	case err != nil:
		r.Back.Refused = []Hit{{Where: "the snapshot", What: err.Error()}}
	}
	return err != nil
}

// useBackup reads the contents of a restored backup, and sends it the probes.
func (r *session) useBackup(ctx context.Context, vault *raftCopy, trial *Trial) error {
	err := r.compareData(ctx, vault, trial)
	if err == nil {
		err = r.recordBehavior(ctx, vault)
	}
	switch {
	case err != nil:
		return err
	case r.baseline == nil:
		r.result.omitRequests(r.notRecorded)
	default:
		r.result.addRequests(r.baseline.Result(), !r.result.Limited, trial)
		trial.KnownChanges = nil // no version has changed
	}
	return nil
}

func (r *Result) drillChecks() []report.Check {
	assertion := "a copy on the current version restores " + r.Backup.describe()
	if r.Back.Open > 0 {
		assertion += ", and serves requests after " + seconds(r.Back.Open)
	}
	c := r.checkOf(r.Back, DrillID, assertion, &restoreFails)
	c.Area = "restore"
	return append([]report.Check{c}, r.Backup.ageChecks()...)
}

// ageChecks returns the check of the backup's age, if it has an age and a limit.
func (b *Backup) ageChecks() []report.Check {
	if b.Taken.IsZero() || b.MaxAgeSeconds == 0 {
		return nil
	}
	limit := seconds(b.MaxAgeSeconds)
	c := report.UpgradeCheck(report.BackupAgeID, "the backup is at most "+limit+" old", "", "")
	c.Area = "restore"
	if b.outdated() {
		c.Status, c.Reason = report.Failed, fmt.Sprintf("it is %s old, and the limit is %s", seconds(math.Ceil(b.AgeSeconds)), limit)
		c.Advice = &report.Advice{
			Problem: "the backup is outdated, so a recovery would lose all later writes",
			Fix:     "repair the job that takes the backups, or set --max-age to the period that you can afford to lose",
		}
	}
	return []report.Check{c}
}

func (r *Result) drillFigures() *report.Drill {
	var contents []string
	mounts := 0
	if r.Coverage != nil { // it omits the built-in mounts, and the answer states its total
		mounts = r.Coverage.Mounts.Compared + len(r.Coverage.Mounts.NotCompared)
	}
	if mounts > 0 {
		contents = append(contents, countOf(mounts, "mounts"))
	}
	for _, p := range order {
		switch n := r.Compared[string(p)]; {
		case mounts > 0 && (p == partEngines || p == partLogins):
		case n > 0 && p == partVersions:
			contents = append(contents, "a sample of "+countOf(n, p.label()))
		case n > 0:
			contents = append(contents, countOf(n, p.label()))
		}
	}
	return &report.Drill{
		Backup: r.Backup.File, Bytes: r.SnapshotBytes, Taken: r.Backup.Taken,
		AgeMS: r.Backup.AgeSeconds * 1000, MaxAgeMS: r.Backup.MaxAgeSeconds * 1000, RecoveryMS: r.Back.Open * 1000,
		Contents: contents, Probes: r.requestCounts(), KeysRejected: r.Backup.KeysRejected,
	}
}
