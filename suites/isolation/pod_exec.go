package isolation

import (
	"context"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// execTimeout bounds one script in a container.
const execTimeout = 20 * time.Second

// mayExec returns the check's result if the user is not allowed to exec into Vault's containers, or else nil.
func mayExec(ctx context.Context, r *conformance.Case, what string) error {
	return r.Requires(ctx, what, execPermission(r.Target))
}

func execPermission(t *target.Target) target.Permission {
	return target.Permission{Verb: "create", Resource: "pods", Subresource: "exec", Namespace: t.Namespace}
}

// run runs a shell script in a pod's Vault container and returns its output. It is meant for reading /proc; the script
// must not print secrets.
func run(ctx context.Context, t *target.Target, pod, script string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, execTimeout)
	defer cancel()
	out, err := t.ExecOutput(ctx, pod, "/bin/sh", "-c", script)
	if err != nil {
		return "", fmt.Errorf("running a shell in the Vault container: %w", err)
	}
	return out, nil
}
