// Package egress is an HTTPS proxy with an allow-list of host names. A NetworkPolicy can only allow addresses, which a
// cloud provider shares among its APIs.
// Not intended for use outside vaultproof.
package egress

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"time"
)

// Port is the port on which the prober serves the proxy.
const Port = 3128

const dialTimeout = 10 * time.Second

// Proxy tunnels CONNECT requests to port 443 of its hosts, and forwards no other request. It does not terminate TLS,
// so it restrains a client that names its destination, as Vault does, and not one that disguises it.
type Proxy struct {
	// Hosts are lowercase host names, without wildcards.
	Hosts []string
	Log   *slog.Logger
	// Dial connects to a HOST:PORT. If it is nil, the proxy uses DNS.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Metadata, if set, responds to the GET requests that are addressed to the proxy itself.
	Metadata *Metadata
}

// Check verifies that the proxy can connect to each of its hosts.
func (p Proxy) Check(ctx context.Context) error {
	for _, host := range p.Hosts {
		conn, err := p.dial(ctx, host)
		if err != nil {
			return fmt.Errorf("connecting to %s: %w", host, err)
		}
		_ = conn.Close()
	}
	return nil
}

func (p Proxy) dial(ctx context.Context, host string) (net.Conn, error) {
	address := net.JoinHostPort(host, "443")
	if p.Dial != nil {
		return p.Dial(ctx, address)
	}
	return (&net.Dialer{Timeout: dialTimeout, Control: refuseLocal}).DialContext(ctx, "tcp", address)
}

// refuseLocal keeps a DNS record from leading to the pod itself, or to a link-local service of its node.
func refuseLocal(_, address string, _ syscall.RawConn) error {
	if to, err := netip.ParseAddrPort(address); err != nil || !to.Addr().Unmap().IsGlobalUnicast() {
		return fmt.Errorf("%s is not a routable address", address)
	}
	return nil
}

// ServeHTTP implements [http.Handler] for HTTP/1.
func (p Proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if p.Metadata != nil && r.Method == http.MethodGet && !r.URL.IsAbs() {
		p.Metadata.serve(w, r)
		return
	}
	host, port, _ := net.SplitHostPort(strings.ToLower(r.Host))
	if r.Method != http.MethodConnect || port != "443" || !slices.Contains(p.Hosts, host) {
		p.Log.Info("refused", "method", r.Method, "host", r.Host)
		http.Error(w, "the proxy allows only HTTPS to "+strings.Join(p.Hosts, ", "), http.StatusForbidden)
		return
	}
	server, err := p.dial(r.Context(), host)
	if err != nil {
		p.Log.Error("cannot connect", "host", host, "error", err.Error())
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	defer server.Close()
	client, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	defer client.Close()
	if _, err := io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n"); err != nil {
		return
	}
	// TLS does not use half-closed connections, so the end of either direction ends the tunnel.
	go func() {
		_, _ = io.Copy(server, buffered)
		_ = server.Close()
	}()
	_, _ = io.Copy(client, server)
}
