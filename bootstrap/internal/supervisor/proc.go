package supervisor

import (
	"bufio"
	"fmt"
	"os"
	"strconv"
	"strings"
)

// apiPort is the port of Vault's listener.
const apiPort = 8200

// portState is whether a process of the pod listens on a port.
type portState uint8

const (
	unknown portState = iota
	listening
	closed
)

func (c container) port(number int) portState {
	n, known := c.listeners(number)
	switch {
	case !known:
		return unknown
	case n == 0:
		return closed
	}
	return listening
}

// listeners counts the sockets that listen on a port. It does not connect, because Vault and the sidecar would log each
// connection as a failed TLS handshake.
func (c container) listeners(port int) (n int, known bool) {
	table, err := os.Open(c.path("/proc/net/tcp"))
	if err != nil {
		return 0, false
	}
	defer table.Close()
	const listens = " 00000000:0000 0A"
	wanted := fmt.Sprintf(":%04X%s", port, listens)
	lines := bufio.NewScanner(table)
	lines.Scan() // the heading
	// The kernel lists the listeners first, and a busy Vault has thousands of connections.
	for lines.Scan() && strings.Contains(lines.Text(), listens) {
		if strings.Contains(lines.Text(), wanted) {
			n++
		}
	}
	return n, lines.Err() == nil
}

// sidecarPort is the state of the registrar, which Vault takes for the API server.
func (c container) sidecarPort() portState {
	number, found := c.registrarPort()
	if !found {
		return unknown
	}
	return c.port(number)
}

func (c container) registrarPort() (number int, found bool) {
	number, err := strconv.Atoi(c.getenv("KUBERNETES_SERVICE_PORT"))
	return number, err == nil && c.getenv("KUBERNETES_SERVICE_HOST") == "127.0.0.1"
}

// memory returns Vault's anonymous memory and the container's limit, in bytes.
func (c container) memory() (used, limit float64, err error) {
	limit, err = strconv.ParseFloat(c.getenv("MEMORY_LIMIT"), 64)
	if err != nil {
		return 0, 0, fmt.Errorf("reading MEMORY_LIMIT: %w", err)
	}
	_, rest, _ := strings.Cut(c.read(fmt.Sprintf("/proc/%d/status", c.control.State().Process.PID)), "RssAnon:")
	var kib float64
	_, err = fmt.Sscan(rest, &kib)
	if err != nil {
		return 0, 0, fmt.Errorf("reading Vault's memory usage: %w", err)
	}
	return kib * 1024, limit, nil
}
