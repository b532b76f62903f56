package transport

import (
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestConnectionThatWasNeverUsedExpiresEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, used := range []bool{true, false} {
			pool := &Transport{}
			client, server := net.Pipe()
			defer server.Close()
			c := newConn(client, client)
			c.host, _ = pool.pop("vault", &want{over: true})
			c.reused = used
			pool.put(c)
			time.Sleep(spareTimeout)
			_, taken := pool.pop("vault", &want{over: true})
			if (taken != nil) != used {
				t.Errorf("a connection that had carried a request (%t) was reused: %t", used, taken != nil)
			}
		}
	})
}
