package failedrequests

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"syscall"
	"time"

	gorilla "github.com/gorilla/websocket"
	"google.golang.org/grpc/test/bufconn"
	"k8s.io/client-go/transport/websocket"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// handler returns the status and the body of a response.
type handler func(r *http.Request, body []byte) (int, string)

// connect returns a connection to serve. Unlike net.Pipe, it has a buffer, so both ends can close TLS at once.
func (c *cluster) connect(serve func(net.Conn)) (net.Conn, error) {
	listener := bufconn.Listen(4 << 10)
	go func() {
		conn := must(listener.Accept())
		c.state.Lock()
		c.conns[conn] = true
		c.state.Unlock()
		serve(conn)
		_ = conn.Close() // never fails
		c.state.Lock()
		defer c.state.Unlock()
		delete(c.conns, conn)
	}()
	return listener.Dial()
}

// disconnect closes all connections, including the idle ones of clients.
func (c *cluster) disconnect() {
	c.state.Lock()
	defer c.state.Unlock()
	for conn := range c.conns {
		_ = conn.Close() // never fails
	}
}

func (c *cluster) pod(name string) *pod {
	if i := slices.IndexFunc(c.pods[:], func(p pod) bool { return p.name == name }); i >= 0 {
		return &c.pods[i]
	}
	return nil
}

// DialPod implements portforward.PodDialer.
func (c *cluster) DialPod(_ context.Context, inNamespace, name string, port int) (net.Conn, error) {
	address := fmt.Sprintf("%s:%d", name, port)
	needed := target.Permission{Verb: "create", Resource: "pods", Subresource: "portforward", Namespace: inNamespace}
	if err := c.apiError("port-forward to "+address, needed); err != nil {
		return nil, err
	}
	var config *tls.Config
	var handle handler
	switch p := c.pod(name); {
	case p != nil && port == 8200:
		config, handle = p.listener, c.vault(p)
	case p != nil && port == 8201:
		config, handle = p.clusterListener, c.vault(p)
	case p != nil && port == 8210:
		config, handle = p.listener, c.sidecar(p)
	case address == "web:8080":
		handle = func(*http.Request, []byte) (int, string) { return c.webStatus, "" }
	case address == "traefik:8000":
		handle = func(*http.Request, []byte) (int, string) { return c.plainStatus, "" }
	case address == "traefik:8443":
		handle = func(*http.Request, []byte) (int, string) { return http.StatusNotFound, "" }
		config = &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			if own := c.ingressCertificate(hello.ServerName); own != nil {
				return listener(own), nil
			}
			c.passedThrough.Add(1)
			return c.pods[0].listener, nil
		}}
	default:
		return nil, syscall.ECONNREFUSED
	}
	return c.connect(func(conn net.Conn) {
		if config != nil {
			// A port-forward can open and then carry no data.
			if c.next("TLS handshake with "+address) == timeout {
				_, _ = io.Copy(io.Discard, conn)
				return
			}
			conn = tls.Server(conn, config)
		}
		c.serveHTTP(conn, address, handle)
	})
}

// serveHTTP serves requests until the client closes the connection.
func (c *cluster) serveHTTP(conn net.Conn, address string, handle handler) {
	for reader := bufio.NewReader(conn); ; {
		r, err := http.ReadRequest(reader)
		if err != nil {
			return
		}
		body, _ := io.ReadAll(r.Body) // the client may have given up
		status, text := http.StatusForbidden, permissionDenied
		switch c.next(strings.TrimSpace(fmt.Sprintf("%s %s%s %s", r.Method, address, r.URL.RequestURI(), body))) {
		case timeout:
			_, _ = io.Copy(io.Discard, conn)
			return
		case serverError:
			status, text = http.StatusInternalServerError, `{"errors":["injected"]}`
		case forbidden:
		default:
			status, text = handle(r, body)
		}
		response := http.Response{
			StatusCode: status, ProtoMajor: 1, ProtoMinor: 1, ContentLength: int64(len(text)), Body: io.NopCloser(strings.NewReader(text)),
			Header: http.Header{"Content-Type": {"application/json"}, "Strict-Transport-Security": {"max-age=31536000"}},
		}
		if status == http.StatusPermanentRedirect {
			response.Header.Set("Location", "https://"+r.Host+r.URL.RequestURI())
		}
		var wire bytes.Buffer
		_ = response.Write(&wire) // to memory
		if _, err := conn.Write(wire.Bytes()); err != nil || r.Close {
			return
		}
	}
}

// execTransport gives client-go a WebSocket in memory, on which a pod prints the output of a script.
type execTransport struct {
	*cluster
	upgrader *websocket.RoundTripper
}

func (e execTransport) RoundTrip(r *http.Request) (response *http.Response, err error) {
	path := parsePath(r)
	p, script := e.pod(path.name), strings.Join(r.URL.Query()["command"], " ")
	if err := e.apiError(fmt.Sprintf("exec in %s: %q", p.name, script), path.Permission); err != nil {
		return nil, err
	}
	const protocol, stdout = "v5.channel.k8s.io", "\x01"
	serve := func(conn net.Conn) {
		buffer := bufio.NewReadWriter(bufio.NewReader(conn), bufio.NewWriter(conn))
		upgrader := gorilla.Upgrader{Subprotocols: []string{protocol}}
		socket := must(upgrader.Upgrade(hijacker{httptest.NewRecorder(), conn, buffer}, must(http.ReadRequest(buffer.Reader)), nil))
		for part, output := range p.output {
			if strings.Contains(script, part) {
				_ = socket.WriteMessage(gorilla.BinaryMessage, []byte(stdout+output)) // the client reports errors
			}
		}
		_ = socket.WriteControl(gorilla.CloseMessage, gorilla.FormatCloseMessage(gorilla.CloseNormalClosure, ""), time.Time{})
		_, _ = io.Copy(io.Discard, conn)
	}
	dialer := gorilla.Dialer{Subprotocols: []string{protocol}, NetDial: func(string, string) (net.Conn, error) { return e.connect(serve) }}
	e.upgrader.Conn, response, err = dialer.Dial("ws://"+r.URL.Host, nil)
	return response, err
}

type hijacker struct {
	http.ResponseWriter
	conn   net.Conn
	buffer *bufio.ReadWriter
}

func (h hijacker) Hijack() (net.Conn, *bufio.ReadWriter, error) { return h.conn, h.buffer, nil }
