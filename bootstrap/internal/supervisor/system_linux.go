package supervisor

import (
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

const directIO = unix.O_DIRECT

// readSockets returns the pod's TCP sockets of one address family, as the command ss does. It needs no privilege.
func readSockets(family uint8) (sockets []socket, err error) {
	all, err := netlink.SocketDiagTCPInfo(family)
	for _, s := range all {
		state, id := s.InetDiagMsg.State, s.InetDiagMsg.ID
		if s.TCPInfo != nil && (state == netlink.TCP_LISTEN || state == netlink.TCP_ESTABLISHED) {
			sockets = append(sockets, socket{
				localPort: id.SourcePort, remotePort: id.DestinationPort, remoteIP: id.Destination.String(),
				listening: state == netlink.TCP_LISTEN, idle: time.Duration(s.TCPInfo.Last_data_recv) * time.Millisecond,
			})
		}
	}
	return sockets, err
}
