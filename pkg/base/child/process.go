// Package child starts processes, such as a local Vault, that must not outlive this one.
// Not intended for use outside vaultproof.
package child

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"syscall"
)

// Process is a child process that was started.
type Process struct {
	*os.Process
	cmd  *exec.Cmd
	done chan struct{}
}

// Start starts a command and appends its output to the file log. On Linux, the kernel kills the process when this one
// ends. If the command has its own process group, the entire group ends with it, as in a container.
func Start(cmd *exec.Cmd, log string) (*Process, error) {
	out, err := os.OpenFile(log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, fmt.Errorf("opening the log of %s: %w", cmd.Args[0], err)
	}
	defer out.Close() // the child has its own descriptor
	cmd.Stdout, cmd.Stderr = out, out
	cmd.SysProcAttr = cmp.Or(cmd.SysProcAttr, &syscall.SysProcAttr{})
	killWithParent(cmd.SysProcAttr)
	started, done := make(chan error, 1), make(chan struct{})
	go func() {
		defer close(done)
		// The kernel sends the parent-death signal when the starting thread ends. Without the lock, another goroutine
		// could take this thread, and end it.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		err := cmd.Start()
		started <- err
		if err != nil {
			return
		}
		_ = cmd.Wait() // State returns the exit status
		if cmd.SysProcAttr.Setpgid {
			_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		}
	}()
	if err := <-started; err != nil {
		return nil, fmt.Errorf("starting %s: %w", cmd.Args[0], err)
	}
	return &Process{Process: cmd.Process, cmd: cmd, done: done}, nil
}

// Done is closed when the process has exited.
func (p *Process) Done() <-chan struct{} { return p.done }

// State returns the exit status, or nil while the process is running.
func (p *Process) State() *os.ProcessState {
	select {
	case <-p.done:
		return p.cmd.ProcessState
	default:
		return nil
	}
}

// Exited reports whether the process has exited.
func (p *Process) Exited() bool { return p.State() != nil }

// Killed reports whether SIGKILL terminated the process.
func (p *Process) Killed() bool {
	return p.Exited() && p.State().Sys().(syscall.WaitStatus).Signal() == syscall.SIGKILL
}

// Kill sends SIGKILL and waits until the process has exited.
func (p *Process) Kill() error {
	if err := p.Process.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("killing process %d: %w", p.Pid, err)
	}
	<-p.done
	return nil
}

// Tail returns the last bytes of a log for a failure report, or the reason why the log cannot be read.
func Tail(log string, size int) string {
	text, err := os.ReadFile(log)
	if err != nil {
		return err.Error()
	}
	return string(text[max(0, len(text)-size):])
}
