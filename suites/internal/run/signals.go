package run

import (
	"context"
	"log/slog"
	"os"
	"os/signal"
	"sync"
	"syscall"
)

// forwardHangup ensures that only the first SIGHUP is forwarded.
var forwardHangup sync.Once

// NotifyContext returns a context that is canceled by SIGINT or SIGTERM, for a program that must clean up before it
// exits. SIGHUP is treated as SIGTERM unless it is ignored, as under nohup. A write to a closed pipe returns an
// error instead of killing the process, because an interrupt also stops the pipe's reader.
func NotifyContext(parent context.Context) (ctx context.Context, stop context.CancelFunc) {
	ctx, cancel := signal.NotifyContext(parent, os.Interrupt, syscall.SIGTERM)
	brokenPipes, hangups := make(chan os.Signal, 1), make(chan os.Signal, 1)
	signal.Notify(brokenPipes, syscall.SIGPIPE) // not signal.Ignore, which child processes would inherit
	if !signal.Ignored(syscall.SIGHUP) {
		signal.Notify(hangups, syscall.SIGHUP)
	}
	go func() {
		select {
		case <-hangups:
			forwardHangup.Do(terminate)
		case <-ctx.Done():
		}
	}()
	return ctx, func() {
		cancel()
		signal.Stop(brokenPipes)
		signal.Stop(hangups)
	}
}

// terminate sends SIGTERM to this process, because Ginkgo does not handle SIGHUP. Call it only once: both the shell
// and the kernel report a closed terminal, and a second signal makes Ginkgo skip the deferred cleanup.
func terminate() {
	self, err := os.FindProcess(os.Getpid())
	if err == nil {
		err = self.Signal(syscall.SIGTERM)
	}
	if err != nil {
		slog.Warn("the terminal was closed, but the run could not be stopped", "reason", err.Error())
	}
}
