package podtls

import (
	"errors"
	"syscall"

	"golang.org/x/sys/unix"
)

// sharePort lets a second process of the same user listen on the port. The later listener then gets all connections.
func sharePort(_, _ string, socket syscall.RawConn) error {
	var failure error
	err := socket.Control(func(fd uintptr) {
		failure = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEPORT, 1)
	})
	return errors.Join(err, failure)
}

// preferLaterListener attaches a filter that returns the index of the second listener. The kernel ignores that result
// while there is only one. Without the filter, as in gVisor, each listener gets half of the connections.
func preferLaterListener(socket syscall.RawConn) {
	filter := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: 1}}
	_ = socket.Control(func(fd uintptr) {
		_ = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_REUSEPORT_CBPF, &filter)
	})
}
