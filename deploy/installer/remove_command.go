package installer

import (
	"context"
	"fmt"
	"io"

	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// RemoveOptions configures Remove.
type RemoveOptions struct {
	Removal
	// Out receives what was kept, and why.
	Out io.Writer
}

// Remove deletes what Deploy created in the user's cluster.
func (i Installer) Remove(ctx context.Context, o RemoveOptions) error {
	config, err := i.Config()
	if err != nil {
		return err
	}
	return o.Run(ctx, config)
}

// Run is Installer.Remove for a cluster that the caller is connected to.
func (o RemoveOptions) Run(ctx context.Context, config *rest.Config) error {
	client, err := kube.New(config)
	if err != nil {
		return err
	}
	found, err := client.Inventory(ctx, o.Namespace)
	if err != nil {
		return err
	}
	notes, err := Remove(ctx, config, o.Removal)
	for _, note := range notes {
		if _, err := fmt.Fprintln(o.Out, "-", note); err != nil {
			return err
		}
	}
	switch {
	case err != nil:
	case len(found.Ours) == 0:
		_, err = fmt.Fprintf(o.Out, "Namespace %s contains nothing that vaultproof deployed: check --namespace.\n", o.Namespace)
	default:
		_, err = fmt.Fprintf(o.Out, "Vault was removed from namespace %s.\n", o.Namespace)
	}
	return err
}
