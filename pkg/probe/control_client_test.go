package probe

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
)

func TestRequestAvoidsAConnectionThatTheProberHasClosed(t *testing.T) {
	const serverTimeout = 5 * time.Second
	// As through a port-forward, the client learns of the timeout only after it has sent its request.
	serve := func(conn net.Conn) {
		defer conn.Close()
		for requests := bufio.NewReader(conn); ; {
			idle := time.Now()
			_, err := http.ReadRequest(requests)
			if err != nil || time.Since(idle) >= serverTimeout {
				return
			}
			_, _ = io.WriteString(conn, "HTTP/1.1 204 No Content\r\n\r\n")
		}
	}
	synctest.Test(t, func(t *testing.T) {
		l := newLink(func(context.Context, string, string) (net.Conn, error) {
			client, server := net.Pipe()
			go serve(server)
			return client, nil
		}, func() {})
		defer l.close()
		for range 2 {
			NewWithT(t).Expect(l.send(t.Context(), http.MethodPost, wire.PathStop, nil, nil)).To(Succeed())
			time.Sleep(serverTimeout)
		}
	})
}
