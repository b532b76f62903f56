package upgradetest

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/netip"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/snapshot/snapshotfile"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/secretfile"
	"github.com/vaultproof/vaultproof/suites/internal/drill"
	"github.com/vaultproof/vaultproof/suites/internal/run/publish"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy"
)

// DrillOptions select the Vault and its backup. They correspond to the flags of `vaultproof drill`.
type DrillOptions struct {
	// Backup is a snapshot file, or a gs:// or s3:// prefix whose newest object is used. The hardened stack needs none.
	Backup string
	// KeysFile is a file or a directory with the unseal or recovery keys. The default is the key store, or sharesFile of
	// TargetFile.
	KeysFile string
	// MaxAge is the maximum age of the backup. The default is backup.maxAge of TargetFile, or 48 hours.
	MaxAge time.Duration

	// The remaining fields are those of [Options].
	Kubeconfig, Context, Namespace  string
	TargetFile, TokenFile, Accepted string
	Registry, Artifacts             string
	AllowSealAccess                 bool
	SealSecret                      string
	SealAddresses                   []netip.Addr
}

// Drill restores a backup into an isolated copy of Vault, unseals it and uses it. It writes the report to
// DrillOptions.Artifacts and to the output of t, and marks t as failed unless the answer is Go. The field Drill of the
// report has the backup's age and the recovery time.
func Drill(t testing.TB, opts DrillOptions) *report.Report {
	t.Helper()
	opts.Artifacts = cmp.Or(opts.Artifacts, t.ArtifactDir())
	r, err := opts.run(t.Context(), t.Output(), rehearsalTimeout(deadlineOf(t)()))
	if r == nil {
		t.Fatalf("cannot start the drill: %v", err)
	}
	if err != nil {
		t.Error(err)
	}
	return r
}

// run returns no report for invalid options.
func (o DrillOptions) run(ctx context.Context, out io.Writer, timeout time.Duration) (_ *report.Report, err error) {
	if o.Backup == snapshotfile.Stdin {
		return nil, errors.New("a test has no standard input: set Backup to a file")
	}
	shared := Options{
		Kubeconfig: o.Kubeconfig, Context: o.Context,
		AllowSealAccess: o.AllowSealAccess, SealSecret: o.SealSecret, SealAddresses: o.SealAddresses,
	}
	find := target.Options{Namespace: o.Namespace, File: o.TargetFile, TokenFile: o.TokenFile}
	copies := vaultcopy.Options{
		MaxAge: o.MaxAge, Timeout: timeout, Registry: o.Registry,
		AllowSealAccess: o.AllowSealAccess, SealSecret: o.SealSecret, SealAddresses: o.SealAddresses,
	}
	copies.Accepted, err = upgrade.LoadOwnAccepted(o.Accepted)
	if err == nil && o.KeysFile != "" {
		copies.Keys, err = secretfile.ReadKeys("KeysFile", o.KeysFile)
	}
	if err := errors.Join(err, shared.validateCluster(), drill.CheckBackup(o.Backup), find.CheckFiles()); err != nil {
		return nil, err
	}
	cluster := target.ClusterSelection{Kubeconfig: o.Kubeconfig, Context: o.Context}
	config, err := cluster.Config()
	if err != nil {
		return nil, err
	}
	about := report.Target{Context: cluster.ContextName(), Namespace: o.Namespace}
	r := drill.InCluster(ctx, drill.Options{Backup: o.Backup, Copy: copies}, about,
		func(ctx context.Context) (*target.Target, error) { return target.Find(ctx, kube.Fast(config), find) })
	err = publish.Outputs{Out: out}.Publish(ctx, publish.Result{Report: r, Save: func() error { return report.WriteUpgrade(o.Artifacts, r, "") }})
	return r, errors.Join(drill.Err(r), err)
}
