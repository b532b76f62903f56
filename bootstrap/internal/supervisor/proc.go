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

// port does not connect, because Vault and the sidecar would log each connection as a failed TLS handshake.
func (c container) port(number int) portState {
	table, err := os.Open(c.path("/proc/net/tcp"))
	if err != nil {
		return unknown
	}
	defer table.Close()
	listener := fmt.Sprintf(":%04X 00000000:0000 0A", number)
	lines := bufio.NewScanner(table)
	for lines.Scan() {
		if strings.Contains(lines.Text(), listener) {
			return listening
		}
	}
	if lines.Err() != nil {
		return unknown
	}
	return closed
}

// sidecarPort is the state of the registrar, which Vault takes for the API server.
func (c container) sidecarPort() portState {
	number, err := strconv.Atoi(c.getenv("KUBERNETES_SERVICE_PORT"))
	if err != nil {
		return unknown
	}
	return c.port(number)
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
