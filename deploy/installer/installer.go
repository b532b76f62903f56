package installer

import (
	"context"

	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Installer runs the commands deploy, migrate and remove in the user's cluster.
type Installer struct {
	Cluster target.ClusterSelection
	// Startup is optional. Without it, only the structure of patches is checked.
	Startup StartupChecker
	// Gates is optional: see stack.Options.
	Gates stack.Gates
}

// StartupChecker evaluates patched manifests before they are deployed. The rules are in the suites, which this package
// cannot import.
type StartupChecker interface {
	// CheckStartup returns an error if the Vault in the YAML manifests would not start.
	CheckStartup(ctx context.Context, manifests []byte) error
}

// Config reads the kubeconfig. It fails unless the user selected a cluster.
func (i Installer) Config() (*rest.Config, error) {
	config, err := i.Cluster.ExplicitConfig()
	if err != nil {
		return nil, Invalid(err)
	}
	return config, nil
}
