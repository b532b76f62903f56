package main

import (
	"crypto/tls"
	"net"
	"time"
)

// responds reports whether the peer sends anything in response to a TLS handshake. Both TLS and plain HTTP servers do.
// A service mesh proxy, which also accepts connections that it cannot forward, does not.
func responds(conn net.Conn, timeout time.Duration) bool {
	if err := conn.SetDeadline(time.Now().Add(timeout)); err != nil {
		return false
	}
	l := &readTrackingConn{Conn: conn}
	_ = tls.Client(l, &tls.Config{InsecureSkipVerify: true}).Handshake() // the content of the response does not matter
	return l.received
}

// readTrackingConn records whether anything was read.
type readTrackingConn struct {
	net.Conn
	received bool
}

func (l *readTrackingConn) Read(p []byte) (int, error) {
	n, err := l.Conn.Read(p)
	l.received = l.received || n > 0
	return n, err
}
