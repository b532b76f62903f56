package egress

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
)

// No test resolves a name or connects to a host: Dial returns one end of a pipe.
func TestOnlyHTTPSToTheHostsIsTunneled(t *testing.T) {
	dialed := make(chan string, 16)
	proxy := httptest.NewServer(Proxy{
		Hosts: []string{"kms.test", "down.test"}, Log: slog.New(slog.DiscardHandler),
		Dial: func(_ context.Context, address string) (net.Conn, error) {
			if dialed <- address; address == "down.test:443" {
				return nil, errors.New("no route")
			}
			near, echo := net.Pipe()
			go func() { _, _ = io.Copy(echo, echo) }()
			return near, nil
		},
	})
	defer proxy.Close()
	for request, want := range map[string]int{
		"CONNECT kms.test:443":            http.StatusOK,
		"CONNECT KMS.test:443":            http.StatusOK,
		"CONNECT down.test:443":           http.StatusBadGateway,
		"CONNECT iam.test:443":            http.StatusForbidden,
		"CONNECT sub.kms.test:443":        http.StatusForbidden,
		"CONNECT kms.test.other.test:443": http.StatusForbidden,
		"CONNECT kms.test:80":             http.StatusForbidden,
		"CONNECT kms.test":                http.StatusForbidden,
		"CONNECT 192.0.2.1:443":           http.StatusForbidden,
		"GET http://kms.test:443/":        http.StatusForbidden,
	} {
		conn, err := net.Dial("tcp", proxy.Listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		// The header must not override the request's target. The data follows before the response.
		_, _ = fmt.Fprintf(conn, "%s HTTP/1.1\r\nHost: kms.test:443\r\n\r\nhello\n", request)
		reader := bufio.NewReader(conn)
		response, err := http.ReadResponse(reader, &http.Request{Method: http.MethodConnect})
		if err != nil || response.StatusCode != want {
			t.Fatalf("%s: got %v (%v), want status %d", request, response, err, want)
		}
		if want == http.StatusOK {
			if echo, err := reader.ReadString('\n'); echo != "hello\n" {
				t.Errorf("%s: the tunnel returned %q (%v)", request, echo, err)
			}
		}
		_ = conn.Close()
	}
	var got []string
	for len(dialed) > 0 {
		got = append(got, <-dialed)
	}
	if slices.Sort(got); !slices.Equal(got, []string{"down.test:443", "kms.test:443", "kms.test:443"}) {
		t.Errorf("the proxy dialed %q", got)
	}
}

func TestCheckNamesAnUnreachableHost(t *testing.T) {
	p := Proxy{Hosts: []string{"down.test"}, Dial: func(context.Context, string) (net.Conn, error) { return nil, errors.New("no route") }}
	if err := p.Check(t.Context()); err == nil || !strings.Contains(err.Error(), "down.test: no route") {
		t.Errorf("got %v", err)
	}
}

// The function only parses the address.
func TestLocalAddressesAreRefused(t *testing.T) {
	for address, allowed := range map[string]bool{
		"192.0.2.1:443": true, "10.0.0.5:443": true, "[2001:db8::1]:443": true,
		"127.0.0.1:443": false, "[::ffff:127.0.0.1]:443": false, "0.0.0.0:443": false, "169.254.7.7:443": false, "[fe80::7]:443": false,
	} {
		if err := refuseLocal("tcp", address, nil); (err == nil) != allowed {
			t.Errorf("%s: got %v, want allowed=%t", address, err, allowed)
		}
	}
}
