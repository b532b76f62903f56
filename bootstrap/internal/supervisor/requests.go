package supervisor

import (
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
)

// handleBeforeStart lets a take-over test the keys of a Vault that is not running.
func (c container) handleBeforeStart(request control.Request) control.Response {
	if request.Action != control.ReadKeyEntries {
		return control.Response{Error: "Vault has not started"}
	}
	return c.newWatcher().handle(request)
}

// handle serves a request of the sidecar.
func (w *watcher) handle(request control.Request) (response control.Response) {
	var err error
	switch request.Action {
	case control.Reload:
		err = w.signal(unix.SIGHUP)
	case control.Restart:
		err = w.signal(unix.SIGTERM)
	case control.Quit:
		if time.Now().Before(request.Deadline) {
			err = w.stopIfRestartable(unix.SIGQUIT)
		}
	case control.QuitHung:
		w.logf("Vault hangs as it seals itself, and is ended")
		err = w.signal(unix.SIGQUIT)
	case control.Examine:
		response.Defect, err = w.examine(request)
	case control.ReadMemory:
		response.MemoryUsed, response.MemoryLimit, err = w.memory()
	case control.ReadKeyEntries:
		response.KeyEntries, err = w.keyEntries()
	default:
		err = fmt.Errorf("the supervisor has no action %q", request.Action)
	}
	if err != nil {
		response.Error = err.Error()
	}
	return response
}
