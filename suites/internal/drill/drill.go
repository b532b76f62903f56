// Package drill implements `vaultproof drill`: it finds a backup, has package vaultcopy restore it into an isolated copy,
// and writes the report.
package drill

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/errortext"
	"github.com/vaultproof/vaultproof/suites/internal/experiment"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy"
	"github.com/vaultproof/vaultproof/suites/internal/vaultversion"
)

// Profile identifies a drill in its report and its evidence, which must not count as that of an upgrade.
const Profile = "restore drill"

// DefaultMaxAge lets a daily backup be late, but not stop.
const DefaultMaxAge = 48 * time.Hour

// ErrNeedsCluster means that a drill cannot run from manifests.
var ErrNeedsCluster = errors.New("this Vault is auto-unsealed, and kind cannot reach its key service, so the drill needs " +
	"the cluster: replace --manifests with --context NAME --allow-seal-access")

// Options configure a drill.
type Options struct {
	// Backup is a file, a gs:// or s3:// prefix, or - for standard input. Empty means the hardened stack's snapshots.
	Backup string
	// Disposable means that the Vault is on the kind cluster, where a stack without backups supplies a new snapshot.
	Disposable bool
	// Copy configures the copy of Vault that restores the backup. Its MaxAge defaults to backup.maxAge of the target
	// file, and then to DefaultMaxAge.
	Copy vaultcopy.Options
}

// drill is a drill in progress.
type drill struct {
	Options
	started time.Time
	about   report.Target
	// limits are what the drill does not check, in addition to the copy's.
	limits []string
	// notes name the objects that were passed over.
	notes []string
}

// InCluster restores the backup next to the running Vault, which it does not change. A step that fails is part of the
// report. cluster has the names of the cluster and the context.
func InCluster(ctx context.Context, opts Options, cluster report.Target, find func(context.Context) (*target.Target, error)) *report.Report {
	d := &drill{Options: opts, started: time.Now(), about: cluster}
	t, err := find(ctx)
	if err != nil {
		return d.report(ctx, nil, fmt.Errorf("%w: %w", vaultcopy.ErrCluster, err))
	}
	d.describe(ctx, t)
	d.Copy.MaxAge = cmp.Or(d.Copy.MaxAge, t.Backup().MaxAge.Or(DefaultMaxAge))
	d.Copy.Archive, err = d.fetch(ctx, t)
	if err != nil {
		return d.report(ctx, nil, err)
	}
	defer d.Copy.Archive.Close()
	result, err := vaultcopy.Run(ctx, t, d.Copy)
	return d.report(ctx, result, err)
}

// FromManifests is InCluster without the original Vault. deploy runs an empty Vault in a sandbox while it calls use. It
// is not called if the backup and the keys decide the answer.
func FromManifests(ctx context.Context, opts Options, about report.Target, deploy func(use func(*target.Target)) error) *report.Report {
	d := &drill{Options: opts, started: time.Now(), about: about}
	d.Copy.MaxAge, d.Copy.InSandbox = cmp.Or(d.Copy.MaxAge, DefaultMaxAge), true
	archive, err := d.fetch(ctx, nil)
	if err != nil {
		return d.report(ctx, nil, err)
	}
	defer archive.Close()
	if archive.AutoUnseals() {
		return d.report(ctx, nil, ErrNeedsCluster)
	}
	d.Copy.Archive = archive
	result := vaultcopy.Precheck(ctx, d.Copy)
	if result != nil {
		return d.report(ctx, result, nil)
	}
	d.limits = append(d.limits, "what differs on kind, such as your nodes, volumes and unsealer, and the time to create a cluster")
	deployErr := deploy(func(t *target.Target) {
		d.describe(ctx, t)
		result, err = vaultcopy.Run(ctx, t, d.Copy)
	})
	return d.report(ctx, result, cmp.Or(err, deployErr))
}

func (d *drill) describe(ctx context.Context, t *target.Target) {
	about, _ := vaultversion.About(ctx, t) // vaultcopy.Run reports why Vault does not respond
	about.Context = d.about.Context
	d.about = about
}

// report converts a result, or the error that prevented one.
func (d *drill) report(ctx context.Context, result *vaultcopy.Result, err error) *report.Report {
	r := &report.Report{Upgrade: &report.Upgrade{From: d.about.VaultVersion}, Drill: &report.Drill{Backup: d.Backup}}
	switch {
	case result != nil:
		r = result.Report()
		r.Upgrade.NotChecked = append(d.limits, r.Upgrade.NotChecked...)
	case errors.Is(err, vaultcopy.ErrCluster) && ctx.Err() == nil:
		r.Broken = errortext.Why(err)
	default:
		r.Checks = []report.Check{report.UpgradeCheck(vaultcopy.DrillID, "the drill produces a result", "", errortext.Why(err))}
	}
	if result == nil && ctx.Err() != nil {
		r.Interrupted = context.Cause(ctx).Error()
	}
	for _, a := range d.Copy.Accepted {
		if a.Check == report.BackupAgeID { // a failed restore cannot be accepted
			r.Accepted = append(r.Accepted, a)
		}
	}
	r.Remarks = append(d.notes, r.Remarks...)
	r.RunID, r.Profile, r.Target = vaultcopy.DrillID+"-"+experiment.NewID(d.started), Profile, d.about
	r.Started, r.Ended, r.Drill.FromManifests = d.started, time.Now(), d.Copy.InSandbox
	report.Judge(r, nil)
	return r
}

// Err returns nil if a drill has passed, and otherwise its last line.
func Err(r *report.Report) error {
	switch {
	case r.Verdict == report.Certified:
		return nil
	case r.Drill.KeysRejected:
		return errors.New("the keys do not unseal the backup: see what failed")
	case r.Verdict == report.NotCertified:
		return errors.New("the backup has failed the drill: see what failed")
	}
	return errors.New("cannot determine whether Vault can be recovered from the backup: see the reason")
}
