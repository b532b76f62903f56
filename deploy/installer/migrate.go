package installer

import (
	"context"
	"fmt"
	"io"
	"time"

	"k8s.io/apimachinery/pkg/util/version"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/bootstrap/migration"
	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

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
