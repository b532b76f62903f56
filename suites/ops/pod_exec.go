package ops

import (
	"context"
	"io"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// command is a script to run in a pod's Vault container, as Vault's user.
type command struct {
	script string // run with sh -c
	args   []string
	stdin  io.Reader
	stdout io.Writer
}

// run executes the command and waits for it to exit.
func (c command) run(ctx context.Context, t *target.Target, pod string) error {
	return kube.Command{
		Namespace: t.Namespace, Pod: pod, Container: t.Container,
		Args: append([]string{"sh", "-c", c.script, "sh"}, c.args...), Stdin: c.stdin,
	}.Run(ctx, t.Config, t.Client, c.stdout)
}
