package restore

import (
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/vaultproof/vaultproof/bootstrap/handover"
)

// Log returns a logger that writes to out and to the pod's log. The `kubectl exec` connection may end long before a
// large restore does; the restore then continues, and is visible only in the pod's log.
func Log(out io.Writer) *slog.Logger {
	signal.Ignore(syscall.SIGPIPE, syscall.SIGHUP)
	own := slog.NewJSONHandler(out, nil)
	if !inPod() {
		return slog.New(own)
	}
	return slog.New(slog.NewMultiHandler(own, slog.NewJSONHandler(handover.PodLog(), nil)))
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
