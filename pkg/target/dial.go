package target

import (
	"context"
	"net"

	"github.com/vaultproof/vaultproof/pkg/kube/portforward"
)

// DialPod opens a connection to a port of a pod through the API server's port-forward, so it works from outside the
// pod network. [VaultPort] is translated to this Vault's API port, unless another Vault listener uses that port.
func (t *Target) DialPod(ctx context.Context, pod string, port int) (net.Conn, error) {
	if port == VaultPort && !t.usesDefaultPort {
		port = t.Port()
	}
	return t.dialPort(ctx, pod, port)
}

func (t *Target) dialPort(ctx context.Context, pod string, port int) (net.Conn, error) {
	if t.dial != nil {
		return t.dial(ctx, pod, port)
	}
	return portforward.Dial(ctx, t.Config, t.Client, t.Namespace, pod, port)
}
