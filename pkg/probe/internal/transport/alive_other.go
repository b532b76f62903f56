//go:build !unix

package transport

// alive cannot be determined on this platform. The next request detects a closed connection.
func (*conn) alive() bool { return true }
