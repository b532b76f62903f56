package installer

import (
	"context"
	"errors"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

var errNoRegistry = errors.New("deploy requires your registry, because no public registry has vaultproof's images: run `vaultproof images push REGISTRY`, and set registry or --registry")

// RequireRegistry returns an error if the nodes would pull the sidecar, which handles the unseal keys, from a Docker
// Hub namespace that the project does not own.
func (d Deployment) RequireRegistry(ctx context.Context, client kubernetes.Interface) error {
	if d.Stack.Registry != "" {
		return nil
	}
	const mostKindNodes = 100
	nodes, err := client.CoreV1().Nodes().List(ctx, metav1.ListOptions{Limit: mostKindNodes})
	if err == nil && kube.Preloaded(nodes.Items, kube.OfficialName(images.BootstrapRef)) {
		return nil
	}
	return errNoRegistry
}
