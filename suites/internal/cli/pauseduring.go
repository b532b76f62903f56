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

const pauseDuringName = "pause-during"

func (c *Call) pauseDuringCommand() *cobra.Command {
	return c.use(&cobra.Command{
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
	}, "cluster")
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
