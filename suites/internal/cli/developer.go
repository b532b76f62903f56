package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
)

// developerCommands serve the Makefile and vaultproof's own tests. The help does not list them.
func (c *Call) developerCommands() []*cobra.Command {
	command := func(name, summary string, run func(*cobra.Command, []string) error, flags ...string) *cobra.Command {
		return c.use(&cobra.Command{Use: name, Short: summary, Example: "  vaultproof " + name, Args: noArgs, RunE: run}, flags...)
	}
	return []*cobra.Command{
		c.use(command("cluster", "Create the kind cluster without deploying Vault", c.lockedAction(c.setUp(func(ctx context.Context) error {
			_, _, err := c.Env.Cluster(ctx)
			return err
		})), kindFlags...), "kubernetes-version"),
		command("tenant-up", "Create the tenant cluster",
			c.lockedAction(func(ctx context.Context) error { return c.Env.TenantsUp(ctx) }), kindFlags...),
		command("tenant-down", "Delete the tenant cluster",
			c.lockedAction(func(ctx context.Context) error { return c.Env.Tenants().Down(ctx) }), "cluster"),
		command("tenant-kubeconfig", "Print the path of the tenant cluster's kubeconfig",
			c.action(func(context.Context) error { return c.printValue(c.Env.Tenants().Kubeconfig()) }), "cluster"),
		command("terraform", "Print the path of Terraform, and on a second line that of its provider mirror, if any", c.action(func(ctx context.Context) error {
			found, err := c.Env.Terraform(ctx, c.Kind.Engine)
			return c.printValue(found.Path+"\n"+found.Mirror, err)
		}), "engine", "images"),
		c.pauseDuringCommand(),
	}
}

const pauseDuringName = "pause-during"

func (c *Call) pauseDuringCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     pauseDuringName + " PROGRAM [ARGUMENT...]",
		Short:   "Run a program while the kind clusters are paused, and exit with its exit code",
		Example: "  vaultproof pause-during make unit",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return usageErrorf("%s requires a program: for example, %s make unit", pauseDuringName, cmd.CommandPath())
			}
			return nil
		},
		RunE: c.action(c.pauseDuring),
	}
	cmd.Flags().SetInterspersed(false) // the rest belongs to the program
	return c.use(cmd, "cluster")
}

func (c *Call) pauseDuring(ctx context.Context) error {
	return c.Env.PauseDuring(ctx, func() error {
		program := exec.CommandContext(ctx, c.args[0], c.args[1:]...)
		program.Stdin, program.Stdout, program.Stderr = os.Stdin, c.rawOut, os.Stderr
		// The clusters resume after the program has cleaned up.
		program.Cancel = func() error { return program.Process.Signal(syscall.SIGTERM) }
		err := program.Run()
		if err == nil {
			return nil
		}
		err = fmt.Errorf("%s: %w", strings.Join(c.args, " "), err)
		if ended := new(exec.ExitError); errors.As(err, &ended) && ended.Exited() {
			return coded{err, ended.ExitCode()}
		}
		return err
	})
}
