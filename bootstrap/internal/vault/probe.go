package vault

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Sidecar returns a client for another port of a peer's pod.
func (c *Client) Sidecar(port string) (*Client, error) {
	return NewPeer("https://"+net.JoinHostPort(c.at.serverName, port), c.at.caFile)
}

// Address returns the URL of the client's server.
func (c *Client) Address() string { return c.at.addr }

// LostConnections opens n connections to a peer at once, and returns its IP address and how many were not established in
// time. The kernel establishes a connection, so the result does not depend on how busy Vault is. If the peer's name
// cannot be resolved, the address is empty and all connections count as lost.
func (c *Client) LostConnections(ctx context.Context, n int, timeout time.Duration) (string, int) {
	address, err := c.resolve(ctx, timeout)
	if err != nil {
		return "", n
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var lost atomic.Int64
	var attempts sync.WaitGroup
	for range n {
		attempts.Go(func() {
			raw, err := new(net.Dialer).DialContext(ctx, "tcp", address.String())
			if err != nil {
				lost.Add(1)
				return
			}
			defer raw.Close()
			_, _ = c.at.handshake(ctx, raw) // Vault would log an error for a connection without a handshake
		})
	}
	attempts.Wait()
	return address.Addr().String(), int(lost.Load())
}

// ServesRaft reports whether a peer responds on its cluster port, which follows the API port. Only Raft's members can
// complete a TLS handshake there, so the response is an alert.
func (c *Client) ServesRaft(ctx context.Context, timeout time.Duration) bool {
	address, err := c.resolve(ctx, timeout)
	if err != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	dialer := tls.Dialer{Config: &tls.Config{NextProtos: []string{"raft_storage_v1"}}}
	_, err = dialer.DialContext(ctx, "tcp", netip.AddrPortFrom(address.Addr(), address.Port()+1).String())
	failure, found := errors.AsType[*net.OpError](err)
	return found && failure.Op == "remote error" // crypto/tls has no type for a received alert
}

func (c *Client) resolve(ctx context.Context, timeout time.Duration) (netip.AddrPort, error) {
	address, _ := c.at.hostPort() // checked by NewPeer
	host, port, _ := net.SplitHostPort(address)
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	ips, err := net.DefaultResolver.LookupIP(ctx, "ip4", host)
	if err != nil {
		return netip.AddrPort{}, err
	}
	return netip.ParseAddrPort(net.JoinHostPort(ips[0].String(), port))
}

// RenewSelf renews a token, for which Vault commits one Raft entry.
func (c *Client) RenewSelf(ctx context.Context, token []byte) error {
	client, err := c.As(token)
	if err == nil {
		_, err = client.Auth().Token().RenewSelfWithContext(ctx, 0)
	}
	return err
}

// Voters returns the sorted node IDs of Raft's voters.
func (c *Client) Voters(ctx context.Context, token []byte) (voters []string, err error) {
	type server struct {
		ID    string `json:"node_id"`
		Voter bool
	}
	var body struct {
		Data struct{ Config struct{ Servers []server } }
	}
	err = c.ReadJSON(ctx, token, "sys/storage/raft/configuration", nil, &body)
	for _, s := range body.Data.Config.Servers {
		if s.Voter {
			voters = append(voters, s.ID)
		}
	}
	slices.Sort(voters)
	return voters, err
}
