package kube

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/remotecommand"
	"k8s.io/streaming/pkg/httpstream"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// Command is a command to execute in a running container.
type Command struct {
	Namespace, Pod, Container string
	// Args is the program followed by its arguments.
	Args []string
	// Stdin is the optional standard input.
	Stdin io.Reader
}

// Run runs the command to completion and copies its output to stdout. For a nonzero exit code, the error wraps
// client-go's exec.CodeExitError and includes the standard error output.
func (c Command) Run(ctx context.Context, config *rest.Config, client kubernetes.Interface, stdout io.Writer) error {
	executor, err := c.executor(config, client)
	if err != nil {
		return fmt.Errorf("preparing a command in container %s of pod %s/%s: %w", c.Container, c.Namespace, c.Pod, err)
	}
	var stderrBuf bytes.Buffer
	err = executor.StreamWithContext(ctx, remotecommand.StreamOptions{Stdin: c.Stdin, Stdout: stdout, Stderr: &stderrBuf})
	if err == nil {
		return nil
	}
	if stderr := strings.TrimSpace(stderrBuf.String()); stderr != "" {
		err = fmt.Errorf("%w (%s)", err, stderr)
	}
	return fmt.Errorf("running a command in container %s of pod %s/%s: %w", c.Container, c.Namespace, c.Pod, err)
}

// outputLimit is the maximum number of bytes that Output keeps. The largest expected output is the packet filter
// ruleset of a node with thousands of Services, which is a few MiB.
const outputLimit = 64 << 20

// Output runs the command and returns its output. Output over 64 MiB is an error; use Run to stream it.
func (c Command) Output(ctx context.Context, config *rest.Config, client kubernetes.Interface) (string, error) {
	out := limitedBuffer{limit: outputLimit}
	err := c.Run(ctx, config, client, &out)
	if err == nil && out.more {
		err = fmt.Errorf("the output of a command in container %s of pod %s/%s exceeds the limit of %s: request less output", c.Container, c.Namespace, c.Pod, bounded.Size(outputLimit))
	}
	return out.text.String(), err
}

// limitedBuffer keeps the first bytes written to it. It discards the rest without an error, because client-go does
// not close a stream whose consumer fails.
type limitedBuffer struct {
	text  bytes.Buffer
	limit int
	more  bool
}

// Write implements io.Writer.
func (b *limitedBuffer) Write(p []byte) (int, error) {
	room := b.limit - b.text.Len()
	b.more = b.more || len(p) > room
	b.text.Write(p[:min(len(p), room)])
	return len(p), nil
}

// executor uses WebSocket and falls back to SPDY.
func (c Command) executor(config *rest.Config, client kubernetes.Interface) (remotecommand.Executor, error) {
	request := client.CoreV1().RESTClient().Post().
		Resource("pods").Namespace(c.Namespace).Name(c.Pod).SubResource("exec").
		VersionedParams(&corev1.PodExecOptions{
			Container: c.Container, Command: c.Args, Stdin: c.Stdin != nil, Stdout: true, Stderr: true,
		}, scheme.ParameterCodec)
	sockets, err := remotecommand.NewWebSocketExecutor(config, "GET", request.URL().String())
	if err != nil {
		return nil, err
	}
	spdy, err := remotecommand.NewSPDYExecutor(config, "POST", request.URL())
	if err != nil {
		return nil, err
	}
	return remotecommand.NewFallbackExecutor(sockets, spdy, func(err error) bool {
		return httpstream.IsUpgradeFailure(err) || httpstream.IsHTTPSProxyError(err)
	})
}
