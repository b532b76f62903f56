// Package offline starts a program that can accept connections, but cannot open any or only some. It needs no
// privileges: it applies a seccomp filter, and a Landlock ruleset if the kernel supports TCP rules. Both are permanent
// and inherited.
package offline

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Start starts a command without outbound network access. The channel receives the exit result and is then closed.
// The command is killed when this process ends.
//
// If proxy is not empty, every connection that the command opens leads to that HOST:PORT, whatever its destination.
// A proxy requires Linux 5.9.
func Start(command *exec.Cmd, proxy string) (ended <-chan error, err error) {
	if proxy == "" {
		return start(command, true, nil)
	}
	return start(command, true, redirectTo(proxy))
}

// StartLimited is like Start, but lets the command connect to the IP addresses and ports that allowed accepts. It
// restrains a program that does not try to evade it, and requires Linux 5.5.
func StartLimited(command *exec.Cmd, allowed func(netip.AddrPort) bool) (ended <-chan error, err error) {
	return start(command, false, limitTo(allowed))
}

// start passes each connect call to handle, unless that is nil. With strict, the kernel itself sends nothing.
func start(command *exec.Cmd, strict bool, handle handler) (ended <-chan error, err error) {
	started, end := make(chan error, 1), make(chan error, 1)
	go func() {
		// Both restrictions apply to a thread and its children. The thread is never unlocked, so it exits with this
		// goroutine and runs no others.
		runtime.LockOSThread()
		listener, err := restrict(strict, handle != nil)
		if listener != nil {
			defer listener.Close()
			go handle.serve(listener) // on another thread, which is not restricted
		}
		if err == nil {
			if command.SysProcAttr == nil {
				command.SysProcAttr = &syscall.SysProcAttr{}
			}
			command.SysProcAttr.Pdeathsig = syscall.SIGKILL // sent when this thread ends
			err = command.Start()
		}
		started <- err
		if err == nil {
			end <- command.Wait()
			close(end)
		}
	}()
	if err := <-started; err != nil {
		return nil, fmt.Errorf("starting %s without network access: %w", command.Path, err)
	}
	return end, nil
}

// restrict blocks outbound connections for the calling thread. With notify, the returned file receives each attempt.
func restrict(strict, notify bool) (listener *os.File, err error) {
	// An unprivileged process must set no_new_privs before it can restrict itself.
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return nil, fmt.Errorf("setting no_new_privs: %w", err)
	}
	if strict {
		if err := landlock(); err != nil {
			return nil, err
		}
	}
	onConnect, flags := uint32(refuse), uintptr(0)
	if notify {
		onConnect, flags = unix.SECCOMP_RET_USER_NOTIF, unix.SECCOMP_FILTER_FLAG_NEW_LISTENER
	}
	filter, err := refuseConnections(onConnect, strict)
	if err != nil {
		return nil, err
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	fd, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return nil, fmt.Errorf("installing a seccomp filter (the kernel needs CONFIG_SECCOMP_FILTER, and the container's own profile must allow it): %w", errno)
	}
	if !notify {
		return nil, nil
	}
	// Go waits for a nonblocking file in its poller, which Close interrupts.
	err = unix.SetNonblock(int(fd), true)
	return os.NewFile(fd, "seccomp"), err
}

// landlockTCP is the version of Landlock that has rules for TCP, since Linux 6.7.
const landlockTCP = 4

// landlock adds a second block on TCP connections that does not depend on system call numbers. On kernels without
// support, only seccomp applies.
func landlock() error {
	version, _, errno := unix.Syscall(unix.SYS_LANDLOCK_CREATE_RULESET, 0, 0, unix.LANDLOCK_CREATE_RULESET_VERSION)
	if errno != 0 || version < landlockTCP {
		return nil
	}
	// Handled access is denied unless a rule allows it, and there are no rules.
	rules := unix.LandlockRulesetAttr{Handled_access_net: unix.LANDLOCK_ACCESS_NET_CONNECT_TCP}
	known := unsafe.Offsetof(rules.Handled_access_net) + unsafe.Sizeof(rules.Handled_access_net)
	fd, _, errno := unix.Syscall(unix.SYS_LANDLOCK_CREATE_RULESET, uintptr(unsafe.Pointer(&rules)), known, 0)
	if errno != 0 {
		return fmt.Errorf("creating a Landlock ruleset: %w", errno)
	}
	defer unix.Close(int(fd))
	if _, _, errno := unix.Syscall(unix.SYS_LANDLOCK_RESTRICT_SELF, fd, 0, 0); errno != 0 {
		return fmt.Errorf("blocking TCP connections with Landlock: %w", errno)
	}
	return nil
}

var errArchitecture = errors.New("the seccomp filter does not support " + runtime.GOARCH + " system calls: run this command on amd64 or arm64")
