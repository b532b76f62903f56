//go:build unix

package cli

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestInterruptEndsLintDuringABlockedRead(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "pipe.yaml")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	done := make(chan error, 1)
	go func() { done <- Run(ctx, []string{"lint", pipe}, io.Discard, io.Discard) }()
	writer, err := os.OpenFile(pipe, os.O_WRONLY, 0) // returns once lint has opened the pipe
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	interrupt()
	if err := <-done; ExitCode(err) != exitInconclusive || err.Error() != context.Canceled.Error() {
		t.Errorf("got %v with exit code %d", err, ExitCode(err))
	}
}
