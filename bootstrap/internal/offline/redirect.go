package offline

import (
	"errors"
	"net"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The structures of seccomp_unotify(2).
type (
	notification struct {
		id         uint64
		pid, flags uint32
		call       int32
		arch       uint32
		address    uint64
		arguments  [6]uint64
	}
	response struct {
		id    uint64
		value int64
		errno int32 // negative
		flags uint32
	}
	addition struct {
		id                                 uint64
		flags, source, target, targetFlags uint32
	}
)

// redirect handles the connect calls of a command until listener is closed. The kernel never runs them: redirect
// replaces the command's socket with one that is connected to the proxy. It does not read the destination, so the
// command cannot influence the result.
func redirect(listener *os.File, proxy string) {
	raw, err := listener.SyscallConn()
	if err != nil {
		return
	}
	_ = raw.Read(func(fd uintptr) (done bool) {
		for pending(fd) {
			var call notification
			if ioctl(fd, unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&call)) != nil {
				continue // a signal interrupted the call, and the kernel repeats it
			}
			result := response{id: call.id}
			if replaceSocket(fd, call, proxy) != nil {
				result.errno = -int32(unix.ECONNREFUSED)
			}
			_ = ioctl(fd, unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&result)) // as above
		}
		return false
	})
}

// pending reports whether a call is waiting. Receiving would otherwise block, even on a nonblocking file.
func pending(listener uintptr) bool {
	for {
		events := []unix.PollFd{{Fd: int32(listener), Events: unix.POLLIN}}
		_, err := unix.Poll(events, 0)
		if err != unix.EINTR {
			return events[0].Revents&unix.POLLIN != 0
		}
	}
}

func replaceSocket(listener uintptr, call notification, proxy string) error {
	conn, err := net.Dial("tcp", proxy)
	if err != nil {
		return err
	}
	defer conn.Close()
	raw, err := conn.(syscall.Conn).SyscallConn()
	if err != nil {
		return err
	}
	var addErr error
	err = raw.Control(func(fd uintptr) {
		add := addition{id: call.id, flags: unix.SECCOMP_ADDFD_FLAG_SETFD, source: uint32(fd),
			target: uint32(call.arguments[0]), targetFlags: unix.O_CLOEXEC}
		addErr = ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_ADDFD, unsafe.Pointer(&add))
	})
	return errors.Join(err, addErr)
}

func ioctl(fd, request uintptr, argument unsafe.Pointer) error {
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, fd, request, uintptr(argument))
	if errno == unix.EINTR && request != unix.SECCOMP_IOCTL_NOTIF_RECV {
		return ioctl(fd, request, argument)
	}
	if errno != 0 {
		return errno
	}
	return nil
}
