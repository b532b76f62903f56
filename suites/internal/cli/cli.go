// Package cli is the command line of vaultproof. It imports no checks: a program imports those that certify
// and explain should know, usually all of them with package suites.
package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/suites/internal/run"
)

// Exit codes.
const (
	exitFailed         = 1 // the command failed, a secret was found, or Vault is not certified
	exitUsage          = 2 // the arguments are invalid
	exitInconclusive   = 2
	exitInfrastructure = 3 // the cluster failed, not Vault
)

// coded is an error with its own exit code.
type coded struct {
	error
	code int
}

func (c coded) Unwrap() error { return c.error }

// withCode makes err end the program with code instead of 1. It returns nil if err is nil.
func withCode(err error, code int) error {
	if err == nil {
		return nil
	}
	return coded{err, code}
}

// ExitCode returns the exit code of the program for err, which may be nil.
func ExitCode(err error) int {
	if err == nil {
		return 0
	}
	if own, ok := errors.AsType[coded](err); ok {
		return own.code
	}
	return exitFailed
}

// usageErrorf reports a mistake on the command line.
func usageErrorf(format string, args ...any) error {
	return coded{fmt.Errorf(format, args...), exitUsage}
}

// Main runs the command in args, prints its error, and returns the exit code.
func Main(args []string, stdout, stderr io.Writer) int {
	ctx, stop := run.NotifyContext(context.Background())
	defer stop()
	defer bounded.InterruptReads(ctx)()
	err := Run(ctx, args, stdout, stderr)
	if err != nil && !brokenStdout(err) {
		printError(stderr, err)
	}
	return ExitCode(err)
}

// Run is like Main, but returns the error instead of printing it.
func Run(ctx context.Context, args []string, stdout, stderr io.Writer) (err error) {
	defer func(args []string) { err = withoutSecrets(err, args) }(args)
	c := newCall(stdout, stderr)
	c.line = args
	root := c.commandTree()
	if len(args) == 0 || !strings.HasPrefix(args[0], cobra.ShellCompRequestCmd) {
		args, err = commandFirst(root, args)
		if err != nil {
			return err
		}
	}
	root.SetArgs(args)
	return root.ExecuteContext(ctx)
}

// brokenStdout reports whether the only error is that the reader of standard output has exited, as with `| head`.
func brokenStdout(err error) bool {
	for ; err != nil; err = errors.Unwrap(err) { // stops at joined errors
		if write, ok := err.(*fs.PathError); ok {
			return write.Path == os.Stdout.Name() && errors.Is(write, syscall.EPIPE)
		}
	}
	return false
}
