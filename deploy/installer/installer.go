package installer

import (
	"context"
	"errors"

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

// Classes of the errors of this package, for errors.Is.
var (
	// ErrInvalid means that a flag or a file is wrong.
	ErrInvalid = errors.New("invalid input")
	// ErrCluster means that the cluster is unreachable or lacks a prerequisite.
	ErrCluster = errors.New("the cluster is not ready")
)

// classified adds a class to an error without changing its message.
type classified struct {
	error
	class error
}

func (c classified) Unwrap() []error { return []error{c.error, c.class} }

// Invalid gives an error the class ErrInvalid.
func Invalid(err error) error { return classified{err, ErrInvalid} }
