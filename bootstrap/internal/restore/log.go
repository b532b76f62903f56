package restore

import (
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
)

// Log returns a logger that writes to out and to the pod's log. The `kubectl exec` connection may end long before a
// large restore does; the restore then continues, and is visible only in the pod's log.
func Log(out io.Writer) *slog.Logger {
	signal.Ignore(syscall.SIGPIPE, syscall.SIGHUP)
	own := slog.NewJSONHandler(out, nil)
	if !inPod() {
		return slog.New(own)
	}
	return slog.New(slog.NewMultiHandler(own, slog.NewJSONHandler(PodLog(), nil)))
}

// inPod reports whether the container's first process is the sidecar, and not this process.
func inPod() bool {
	first, err := os.Readlink("/proc/1/exe")
	if err != nil || os.Getpid() == 1 {
		return false
	}
	self, err := os.Executable()
	return err == nil && self == first
}

// PodLog returns the output of the container's first process. That of a hook or an exec does not appear in the pod's log.
func PodLog() io.WriteCloser {
	log, err := os.OpenFile("/proc/1/fd/1", os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return os.Stdout
	}
	return log
}
