package ingress

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"strconv"

	"github.com/vaultproof/vaultproof/pkg/target/internal/dialguard"
)

// ErrNotDialed means that this machine must not connect to an address that was read from the cluster.
var ErrNotDialed = dialguard.ErrRefused

// addressEntry returns an entry that this machine dials directly. A port of 0 means 443.
func addressEntry(host string, secure int, dial func(context.Context, string) (net.Conn, error)) Entry {
	to := func(port int) func(context.Context) (net.Conn, error) {
		return func(ctx context.Context) (net.Conn, error) {
			return dial(ctx, net.JoinHostPort(host, strconv.Itoa(port)))
		}
	}
	return Entry{Name: "address " + host, DialTLS: to(cmp.Or(secure, 443)), DialHTTP: to(80)}
}

// dialDirectly is only for addresses that the user specified.
func dialDirectly(ctx context.Context, address string) (net.Conn, error) {
	return (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", address)
}

// discoveredEntry is an address from an object in the cluster.
func (f *finder) discoveredEntry(host string, secure int) Entry {
	entry := addressEntry(host, secure, f.guard.Dial)
	entry.verify = func(ctx context.Context) error {
		_, err := f.guard.Resolve(ctx, host)
		return err
	}
	return entry
}

// Dialable returns the routes without the entries whose dial would fail with [ErrNotDialed], and records the reasons in
// NotDialed. It is separate from Find because it looks up host names, which only a caller that connects needs.
func Dialable(ctx context.Context, routes []Route) []Route {
	routes = slices.Clone(routes)
	for i := range routes {
		d := &routes[i]
		d.Entries = slices.DeleteFunc(slices.Clone(d.Entries), func(e Entry) bool {
			if e.verify == nil {
				return false
			}
			err := e.verify(ctx)
			if !errors.Is(err, ErrNotDialed) { // the dial reports a failed lookup
				return false
			}
			d.NotDialed = append(d.NotDialed, err)
			return true
		})
	}
	return routes
}
