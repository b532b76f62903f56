package testprogram

import (
	"net"
	"net/netip"
	"testing"
)

// Address returns a loopback address for a program to listen on, and reserves it until the test ends. An open
// connection keeps the kernel from giving the port to another test, while a listener with SO_REUSEADDR, which Go sets,
// can still bind it.
func Address(t testing.TB) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer listener.Close()
	address := listener.Addr().String()
	client, err := net.Dial("tcp", address)
	must(t, err)
	t.Cleanup(func() { _ = client.Close() })
	server, err := listener.Accept()
	must(t, err)
	t.Cleanup(func() { _ = server.Close() })
	return address
}

// Port returns the port of a new [Address].
func Port(t testing.TB) int {
	t.Helper()
	return int(netip.MustParseAddrPort(Address(t)).Port())
}
