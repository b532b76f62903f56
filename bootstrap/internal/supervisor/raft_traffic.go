package supervisor

import (
	"net/url"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// inContact is the longest pause in the traffic of a healthy Raft connection. Even an idle leader sends its commit index
// every 50 to 100 ms.
const inContact = 300 * time.Millisecond

// families starts with IPv6, because Vault's cluster listener is a dual-stack socket where the kernel supports that.
var families = []uint8{unix.AF_INET6, unix.AF_INET}

// socket is a listening or established TCP socket of the pod.
type socket struct {
	localPort, remotePort uint16
	remoteIP              string
	listening             bool
	// idle is the time since data last arrived.
	idle time.Duration
}

// raftPort returns 0, which no socket has, if the variable has no port.
func (c container) raftPort() uint16 {
	port, _ := strconv.ParseUint(urlPort(c.getenv("VAULT_CLUSTER_ADDR")), 10, 16)
	return uint16(port)
}

func urlPort(address string) string {
	parsed, err := url.Parse(address)
	if err != nil {
		return ""
	}
	return parsed.Port()
}

// lastContact returns when data last arrived on Raft's port, or the zero time if it has no connection. Only an unsealed
// Vault listens on that port.
func (c container) lastContact() (contact time.Time, unsealed bool) {
	port := c.raftPort()
	for _, family := range families {
		now := time.Now()
		sockets, _ := c.sockets(family) // without them, Raft's own timer applies
		for _, s := range sockets {
			switch arrived := now.Add(-s.idle); {
			case s.localPort != port:
			case s.listening:
				unsealed = true
			case arrived.After(contact):
				contact = arrived
			}
		}
		if unsealed {
			break
		}
	}
	return contact, unsealed
}

// followers returns the IP addresses that respond to this Vault on their Raft port. A standby has at most one.
func (c container) followers() (addresses []string, err error) {
	for _, family := range families {
		sockets, err := c.sockets(family)
		if err != nil && family == unix.AF_INET { // the kernel may lack IPv6
			return nil, err
		}
		for _, s := range sockets {
			if !s.listening && s.remotePort == c.raftPort() && s.idle < inContact && !slices.Contains(addresses, s.remoteIP) {
				addresses = append(addresses, s.remoteIP)
			}
		}
	}
	return addresses, nil
}
