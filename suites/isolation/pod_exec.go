package isolation

import (
	"context"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// execTimeout bounds one script in a container.
const execTimeout = 20 * time.Second

// mayExec returns the result of the check if the user may not run commands in Vault's containers.
func mayExec(ctx context.Context, r *conformance.Case, what string) error {
	return r.Requires(ctx, what, target.Permission{Verb: "create", Resource: "pods", Subresource: "exec", Namespace: r.Target.Namespace})
}

// run runs a shell script in Vault's container of a pod and returns what it printed. It
// is for what /proc says; a script must not print secrets.
func run(ctx context.Context, t *target.Target, pod, script string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, execTimeout)
	defer cancel()
	out, err := kube.Command{
		Namespace: t.Namespace, Pod: pod, Container: t.Container, Args: []string{"/bin/sh", "-c", script},
	}.Output(ctx, t.Config, t.Client)
	if err != nil {
		return "", fmt.Errorf("running a shell in the Vault container: %w", err)
	}
	return out, nil
}
