package transport

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"
)

// cacheTTL is how long a host's addresses are cached. In a pod, a lookup takes up to six DNS queries, one per search
// domain and address family, and longer than the rest of connecting. During an outage connections are opened
// continuously, so the one that finds Vault available again does not wait for a lookup. The TTL is short enough for
// names that resolve to pods: a failed connection would not detect their move any sooner.
const cacheTTL = time.Second

// Lookup is a dialer that briefly caches DNS results.
type Lookup struct {
	Dialer   *net.Dialer
	Resolver interface {
		LookupHost(ctx context.Context, host string) ([]string, error)
	}

	mu    sync.Mutex
	known map[string]cacheEntry // by host
}

type cacheEntry struct {
	addresses []string
	at        time.Time
}

// Dial connects to the first address of a host that accepts the connection.
func (l *Lookup) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, fmt.Errorf("invalid Vault address: %w", err)
	}
	if l.Dialer.Timeout > 0 { // covers both lookup and connect, as in net.Dialer
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, l.Dialer.Timeout)
		defer cancel()
	}
	addresses, err := l.find(ctx, host)
	if err != nil {
		return nil, err
	}
	for _, ip := range addresses {
		var conn net.Conn
		if conn, err = l.Dialer.DialContext(ctx, network, net.JoinHostPort(ip, port)); err == nil {
			return conn, nil
		}
	}
	return nil, err
}

// find returns the addresses of a host, at least one.
func (l *Lookup) find(ctx context.Context, host string) ([]string, error) {
	if net.ParseIP(host) != nil {
		return []string{host}, nil
	}
	l.mu.Lock()
	have := l.known[host]
	l.mu.Unlock()
	if time.Since(have.at) < cacheTTL {
		return have.addresses, nil
	}
	addresses, err := l.Resolver.LookupHost(ctx, host)
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.known == nil {
		l.known = map[string]cacheEntry{}
	}
	l.known[host] = cacheEntry{addresses, time.Now()}
	return addresses, nil
}
