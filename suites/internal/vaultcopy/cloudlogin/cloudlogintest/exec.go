// Package cloudlogintest replaces Vault's pod and AWS in tests of short-lived credentials.
package cloudlogintest

import (
	"context"
	"fmt"
	"io"
	"os/exec"
	"strings"
)

// Exec runs a pod's command on this machine.
func Exec(ctx context.Context, stdin io.Reader, stdout io.Writer, args ...string) error {
	var stderr strings.Builder
	command := exec.CommandContext(ctx, args[0], args[1:]...)
	command.Stdout, command.Stderr = stdout, &stderr
	// With Stdin set, Run would wait for the end of the input, which Kubernetes does not.
	input, err := command.StdinPipe()
	if err != nil {
		return err
	}
	go func() {
		_, _ = io.Copy(input, stdin)
		_ = input.Close()
	}()
	if err := command.Run(); err != nil {
		return fmt.Errorf("%w (%s)", err, stderr.String())
	}
	return nil
}
