package tls

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"
)

const healthRequest = "GET /v1/sys/health HTTP/1.1\r\nHost: vault\r\nConnection: close\r\n\r\n"

// maxResponse is the number of bytes of a response that are read.
const maxResponse = 64 << 10

// response is an HTTP response.
type response struct {
	status int // 0 if the connection was closed without an HTTP response
	header http.Header
	body   string
}

// parseResponse parses data that may be an HTTP response, a TLS alert, or empty.
func parseResponse(raw []byte) response {
	parsed, err := http.ReadResponse(bufio.NewReader(bytes.NewReader(raw)), nil)
	if err != nil {
		return response{}
	}
	body, _ := io.ReadAll(parsed.Body) // the status is evidence even if the body is cut off
	return response{parsed.StatusCode, parsed.Header, string(body)}
}

// ofVault reports whether the response came from Vault.
func (a response) ofVault() bool {
	for name := range a.header {
		if strings.HasPrefix(strings.ToLower(name), "x-vault-") {
			return true
		}
	}
	var health map[string]any
	return json.Unmarshal([]byte(a.body), &health) == nil && (health["initialized"] != nil || health["errors"] != nil)
}

// roundTrip sends a request over a connection and reads the response.
func roundTrip(conn io.ReadWriter, request string) (response, error) {
	if _, err := io.WriteString(conn, request); err != nil {
		return response{}, fmt.Errorf("sending a request: %w", err)
	}
	return readResponse(conn)
}

// readResponse reads a response until the connection ends. A server that closes the connection without a response has
// rejected the request. A timeout or a port without a listener shows nothing, and is an error.
func readResponse(conn io.Reader) (response, error) {
	got, err := io.ReadAll(io.LimitReader(conn, maxResponse))
	if len(got) == 0 && (isRefused(err) || isTimeout(err)) {
		return response{}, &unreachable{fmt.Errorf("no response: %w", err)}
	}
	return parseResponse(got), nil
}

// overTCP runs exchange on a new plaintext connection, within requestTimeout.
func overTCP(ctx context.Context, to dial, exchange func(net.Conn) (response, error)) (response, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	conn, err := to(ctx)
	if err != nil {
		return response{}, &unreachable{err}
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(requestTimeout)); err != nil {
		return response{}, fmt.Errorf("setting a deadline: %w", err)
	}
	return exchange(conn)
}

// overTLS sends a request on a new TLS connection. chain is the server's certificate chain if the handshake succeeded,
// even if the request then failed.
func overTLS(ctx context.Context, to dial, config *tls.Config, request string) (got response, chain []*x509.Certificate, err error) {
	state, err := handshake(ctx, to, config, func(conn *tls.Conn) (err error) {
		got, err = roundTrip(conn, request)
		return err
	})
	return got, state.PeerCertificates, err
}
