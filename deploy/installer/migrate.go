package installer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"k8s.io/apimachinery/pkg/util/version"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/bootstrap/migration"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot/snapshotfile"
	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/vault/secretfile"
)

// MigrateOptions configures Migrate.
type MigrateOptions struct {
	DeployOptions
	// Snapshot, KeysFile and TokenFile are the paths of the source's files. Snapshot may be - for standard
	// input, and TokenFile may be empty.
	Snapshot, KeysFile, TokenFile string
	// These apply only to the new Vault.
	RevokeRootTokens, RemoveAuditDevices bool
	// Timeout limits the upload, the restore and the replacement of the keys together.
	Timeout time.Duration
}

// Migrate deploys the hardened stack as an isolated copy of an existing Vault, with new keys.
func (i Installer) Migrate(ctx context.Context, o MigrateOptions) error {
	settings, err := Load(o.Settings, o.Flags)
	if err != nil {
		return Invalid(err)
	}
	plan := migration.Plan{RevokeRootTokens: o.RevokeRootTokens, RemoveAuditDevices: o.RemoveAuditDevices}
	keys, err := secretfile.ReadKeys("--keys-file", o.KeysFile)
	if err == nil && o.TokenFile != "" {
		plan.Token, err = secretfile.ReadToken("--admin-token-file", o.TokenFile)
	}
	if err != nil {
		return Invalid(err)
	}
	archive, err := snapshotfile.Open(ctx, o.Snapshot)
	if err != nil {
		return Invalid(fmt.Errorf("reading --from-snapshot %s: %w", o.Snapshot, err))
	}
	defer archive.Close()
	plan.Source, err = migration.Inspect(archive.Reader(ctx), keys)
	if err != nil {
		return Invalid(err)
	}
	if _, err := fmt.Fprint(o.Out, plan.Describe()); err != nil {
		return err
	}
	settings, err = settings.ForMigration(plan.Version)
	if err := errors.Join(err, plan.Check()); err != nil {
		return Invalid(err)
	}
	o.ForRestore = true
	o.restore = func(ctx context.Context, d *Deployment, config *rest.Config, client kubernetes.Interface) error {
		return d.Migrate(ctx, config, client, plan, o.Timeout, o.Out)
	}
	return i.deploy(ctx, settings, o.DeployOptions)
}

// ForMigration returns the settings of a stack that receives the data of a Vault with the given version.
func (s Settings) ForMigration(source *version.Version) (Settings, error) {
	oldest, newest := version.MustParseMajorMinor(images.PortableVault), version.MustParseMajorMinor(images.DefaultVault)
	switch {
	case source.LessThan(oldest):
		return s, fmt.Errorf("the snapshot is from Vault %s, but the stack requires %s or later: upgrade the source, "+
			"and save another snapshot", source, oldest)
	case source.AtLeast(newest.AddMinor(1)):
		return s, fmt.Errorf("the snapshot is from Vault %s, but the stack supports up to %s: update vaultproof", source, newest)
	case s.VaultVersion != "" && s.VaultVersion != source.String():
		return s, fmt.Errorf("the snapshot is from Vault %s, and a migration keeps the version: set `vaultVersion: %[1]s`, "+
			"or omit it", source)
	case s.Seal != "" && s.Seal != stack.Shamir:
		return s, fmt.Errorf("a migration keeps the Shamir seal: set `seal: %s`, or omit it", stack.Shamir)
	}
	s.VaultVersion, s.Seal, s.Copy = source.String(), stack.Shamir, true
	return s, nil
}

// Migrate restores the source into a stack that was applied with ForRestore, and waits until it is ready. out receives
// the progress.
func (d *Deployment) Migrate(ctx context.Context, config *rest.Config, client kubernetes.Interface, plan migration.Plan,
	timeout time.Duration, out io.Writer,
) error {
	stdin, upload := io.Pipe()
	defer stdin.Close()
	go func() { upload.CloseWithError(plan.Send(upload)) }()
	command := kube.Command{Namespace: d.Stack.Namespace, Pod: "vault-0", Container: "bootstrap",
		Args: []string{"/usr/local/bin/bootstrap", "migrate", "--timeout", timeout.String()}, Stdin: stdin}
	if err := command.Run(ctx, config, client, out); err != nil {
		return err
	}
	d.Stack.ForRestore = false
	return d.Apply(ctx, config)
}
