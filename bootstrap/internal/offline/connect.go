package offline

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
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

// handler decides the result of a connect call.
type handler func(listener uintptr, call notification) response

// redirectTo replaces the command's socket with one that is connected to the proxy. The kernel never runs the call, and
// the destination is not read, so the command cannot influence the result.
func redirectTo(proxy string) handler {
	return func(listener uintptr, call notification) response {
		if replaceSocket(listener, call, proxy) != nil {
			return response{errno: -int32(unix.ECONNREFUSED)}
		}
		return response{}
	}
}

// limitTo lets the kernel run a call whose destination is allowed.
func limitTo(allowed func(netip.AddrPort) bool) handler {
	return func(_ uintptr, call notification) response {
		to := destination(call)
		if to.IsValid() && allowed(to) {
			return response{flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
		}
		return response{errno: -int32(unix.EPERM)}
	}
}

// destination reads a call's address from the caller's memory. It is invalid if that fails, or if it is no IP address.
func destination(call notification) netip.AddrPort {
	memory, err := os.Open(fmt.Sprintf("/proc/%d/mem", call.pid))
	if err != nil {
		return netip.AddrPort{}
	}
	defer memory.Close()
	var raw [unix.SizeofSockaddrInet6]byte
	_, err = memory.ReadAt(raw[:min(call.arguments[2], uint64(len(raw)))], int64(call.arguments[1]))
	if err != nil {
		return netip.AddrPort{}
	}
	var address netip.Addr
	switch binary.NativeEndian.Uint16(raw[:]) {
	case unix.AF_INET:
		address = netip.AddrFrom4([4]byte(raw[4:8]))
	case unix.AF_INET6:
		address = netip.AddrFrom16([16]byte(raw[8:24])).Unmap()
	}
	return netip.AddrPortFrom(address, binary.BigEndian.Uint16(raw[2:]))
}

// serve handles the connect calls of a command until listener is closed.
func (handle handler) serve(listener *os.File) {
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
			result := handle(fd, call)
			result.id = call.id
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
