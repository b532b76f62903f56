package transport

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// fakeResolver is a slow resolver that counts its queries.
type fakeResolver struct {
	addresses []string
	err       error
	lookups   int
}

func (n *fakeResolver) LookupHost(context.Context, string) ([]string, error) {
	n.lookups++
	time.Sleep(10 * time.Millisecond)
	return n.addresses, n.err
}

func TestAddressesAreCachedBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		resolver := &fakeResolver{addresses: []string{"10.0.0.1"}}
		l := &Lookup{Dialer: &net.Dialer{}, Resolver: resolver}
		find := func(want string, lookups int) {
			t.Helper()
			got, err := l.find(t.Context(), "vault")
			if err != nil || len(got) != 1 || got[0] != want || resolver.lookups != lookups {
				t.Errorf("found %v, %v after %d queries; want %s after %d", got, err, resolver.lookups, want, lookups)
			}
		}
		find("10.0.0.1", 1)
		resolver.addresses = []string{"10.0.0.2"}
		time.Sleep(cacheTTL / 2)
		find("10.0.0.1", 1)
		time.Sleep(cacheTTL / 2)
		find("10.0.0.2", 2)
		resolver.err = errors.New("no DNS")
		time.Sleep(cacheTTL)
		if got, err := l.find(t.Context(), "vault"); !errors.Is(err, resolver.err) {
			t.Errorf("found %v, %v without DNS", got, err)
		}
		if got, err := l.find(t.Context(), "fd00::1"); err != nil || got[0] != "fd00::1" || resolver.lookups != 3 {
			t.Errorf("an address was looked up: %v, %v", got, err)
		}
	})
}

// The next address of a host is tried if the first one refuses the connection.
func TestLookupDials(t *testing.T) {
	server, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	_, port, _ := net.SplitHostPort(server.Addr().String())
	l := &Lookup{Dialer: &net.Dialer{}, Resolver: &fakeResolver{addresses: []string{"127.0.0.2", "127.0.0.1"}}}
	conn, err := l.Dial(t.Context(), "tcp", net.JoinHostPort("vault", port))
	if err != nil {
		t.Fatal(err)
	}
	_ = conn.Close()
	_ = server.Close()
	if conn, err := l.Dial(t.Context(), "tcp", net.JoinHostPort("vault", port)); err == nil {
		_ = conn.Close()
		t.Error("a connection was opened to a closed port")
	}
}
