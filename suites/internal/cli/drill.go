package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/vaultproof/vaultproof/fixtures/environment"
	"github.com/vaultproof/vaultproof/fixtures/sandbox"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/secretfile"
	"github.com/vaultproof/vaultproof/suites/internal/cmdline"
	"github.com/vaultproof/vaultproof/suites/internal/drill"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy"
)

// drillCall is the state of the command drill.
type drillCall struct {
	*Call
	opts drill.Options
}

func (c *Call) drillCommand() *cobra.Command {
	d := &drillCall{Call: c}
	cmd := &cobra.Command{
		Use:   drillName + " [BACKUP]",
		Short: "Restore a backup into an isolated copy, and answer GO or NO",
		Long: `Restore a backup into an isolated copy, unseal it with your keys, and use it. Your Vault keeps running unchanged.
The result has the backup's age, the recovery time and what was readable.
'vaultproof setup drill' prints the permissions that the drill requires.

BACKUP is a Raft snapshot file, - for standard input, or a gs:// or s3:// prefix, whose newest snapshot is used.
The hardened stack needs none. With --manifests, the drill runs on a local kind cluster, without your Vault.

The report is written to latest-drill in the artifacts directory.`,
		Example: `  vaultproof drill s3://backups/vault --context production -n vault --keys-file unseal.keys
  vaultproof drill nightly.snap --manifests vault.yaml --keys-file unseal.keys`,
		Args: cobra.ArbitraryArgs,
		RunE: d.checked(report.Report{Profile: drill.Profile, Upgrade: &report.Upgrade{}, Drill: &report.Drill{}}, d.validate, d.run),
	}
	c.useAs(cmd, "accepted", "YAML `FILE` of accepted findings, of which "+report.BackupAgeID+" and "+report.RehearseKeysID+" apply")
	return c.addFlags(cmd, cmdline.Drill)
}

// validate checks the arguments, and reads the files that they name.
func (d *drillCall) validate() (err error) {
	if len(d.args) > 0 {
		d.opts.Backup = d.args[0]
	}
	switch {
	case len(d.args) > 1:
		return fmt.Errorf("drill restores one backup, got %d", len(d.args))
	case d.opts.Backup == "" && (len(d.args) > 0 || d.usesManifests()):
		return errors.New("the backup is missing: pass a snapshot file, - for standard input, or a gs:// or s3:// prefix")
	}
	if err := cmp.Or(d.checkStdin(d.opts.Backup), drill.CheckBackup(d.opts.Backup)); err != nil {
		return err
	}
	copies := &d.opts.Copy
	*copies, err = d.copyOptions()
	if err == nil && d.options.KeysFile != "" {
		copies.Keys, err = secretfile.ReadKeys("--keys-file", d.options.KeysFile)
	}
	if err != nil {
		return err
	}
	if !d.onUserCluster() { // the Vault on kind has its own keys
		d.options.KeysFile = ""
	}
	if _, err := d.targetOptions(); err != nil {
		return err
	}
	copies.Accepted, err = upgrade.LoadOwnAccepted(d.options.Accepted)
	return err
}

func (d *drillCall) run(ctx context.Context) error {
	if d.usesManifests() {
		return d.Env.WithoutRecreating(ctx, func(env *environment.Environment) error { // that would delete its stack
			d.Env = env
			return d.runFromManifests(ctx)
		})
	}
	if err := d.requireCluster(); err != nil {
		return err
	}
	cluster := report.Target{Context: "kind-" + d.Kind.Cluster, Namespace: d.options.Namespace}
	d.opts.Disposable = !d.onUserCluster()
	if d.onUserCluster() {
		cluster.Context = d.selection().ContextName()
	}
	return d.conclude(ctx, drill.InCluster(ctx, d.opts, cluster, d.findTarget))
}

func (d *drillCall) runFromManifests(ctx context.Context) error {
	set, err := d.readManifests(manifestsFlag, d.Manifests.Path)
	if err != nil {
		return err
	}
	s, err := d.newSandbox(ctx, set, "")
	switch {
	case err != nil:
		return err
	case s.AutoUnseals():
		return coded{drill.ErrNeedsCluster, exitUsage}
	case len(d.opts.Copy.Keys) == 0:
		return usageErrorf("--manifests requires --keys-file with the unseal keys of the backup")
	}
	d.Env.OmitChaosMesh(true)
	about := report.Target{Cluster: d.Kind.Cluster, Context: "kind-" + d.Kind.Cluster, Namespace: s.Namespace()}
	r := drill.FromManifests(ctx, d.opts, about, func(use func(*target.Target)) error {
		err := d.inSandbox(ctx, s, func() error {
			t, err := d.deploySandbox(ctx, s)
			if err == nil {
				use(t)
			}
			return err
		})
		if err != nil && !errors.Is(err, sandbox.ErrManifests) {
			return fmt.Errorf("%w: %w", vaultcopy.ErrCluster, err)
		}
		return err
	})
	r.Substitutions = s.Substitutions()
	return d.conclude(ctx, r)
}

func (d *drillCall) deploySandbox(ctx context.Context, s *sandbox.Sandbox) (*target.Target, error) {
	if err := d.setUp(d.Env.UpWithoutStack)(ctx); err != nil {
		return nil, err
	}
	if err := s.Deploy(ctx); err != nil {
		return nil, err
	}
	d.options.TargetFile, d.options.Namespace = s.TargetFile(), s.Namespace()
	return d.findTarget(ctx)
}

// conclude writes and prints the report, and returns the exit code of its verdict.
func (d *drillCall) conclude(ctx context.Context, r *report.Report) error {
	outputErr := d.publish(ctx, r, func() error { return report.WriteUpgrade(d.Artifacts, r, "") })
	return withVerdictCode(r, drill.Err(r), outputErr)
}
