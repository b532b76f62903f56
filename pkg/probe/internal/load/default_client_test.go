package load

import (
	"context"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
	"github.com/vaultproof/vaultproof/pkg/record/history"
)

// silentConn discards what is written once silent returns true, like a connection to a node without power.
type silentConn struct {
	net.Conn
	silent func() bool
}

func (c silentConn) Write(b []byte) (int, error) {
	if c.silent() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

// configWithPowerOff returns the default configuration of vault/api. powerOff silences its existing connections.
func (b *bench) configWithPowerOff() (config *api.Config, powerOff func()) {
	var generation atomic.Int64
	config = api.DefaultConfig()
	config.HttpClient.Transport.(*http.Transport).DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := b.server.Dial(ctx, network, address)
		opened := generation.Load()
		return silentConn{conn, func() bool { return generation.Load() != opened }}, err
	}
	b.t.Cleanup(b.server.CloseClientConnections)
	return config, func() { generation.Add(1) }
}

// The client's connection fails after a second, and new connections work.
func TestDefaultClientLeavesAFailedConnection(t *testing.T) {
	for name, c := range map[string]struct {
		silent, pings bool
		min, max      time.Duration
	}{
		"silent, until 250 requests are unanswered": {true, false, 49 * time.Second, 51 * time.Second},
		"silent, with pings":                        {true, true, 3 * time.Second, 5 * time.Second},
		"errors, until the first request gives up":  {false, false, time.Second, 3 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t, func(c *wire.Config) { c.Rate = 1 })
			config, fail := b.configWithPowerOff()
			if c.pings {
				config.HttpClient.Transport.(*http.Transport).HTTP2 = &http.HTTP2Config{SendPingTimeout: 2 * time.Second, PingTimeout: 2 * time.Second}
			}
			if !c.silent {
				fail = func() {
					b.server.Intercept(func(w http.ResponseWriter, _ *http.Request) {
						if b.server.Dials() == 1 {
							w.WriteHeader(http.StatusServiceUnavailable)
						}
					})
				}
				b.load.cfg.Timeout += time.Millisecond // not at the instant of another request
			}
			s, err := b.load.newDefaultClient(config)
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), 60*time.Second)
			defer cancel()
			time.AfterFunc(950*time.Millisecond, fail)
			s.run(ctx)
			bad := count(b.records, func(r wire.Record) bool { return r.Outcome != history.OK || r.Return-r.Due >= int64(time.Second) })
			outage := time.Duration(bad) * wire.DefaultClientEvery
			t.Logf("%s: %s", name, outage)
			if outage < c.min || outage > c.max {
				t.Errorf("%s: the outage lasted %s, want %s to %s", name, outage, c.min, c.max)
			}
		})
	}
}

func TestDefaultClientKeepsItsConnectionUntilItIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, func(c *wire.Config) { c.Rate = 1 })
		start := func() (powerOff func()) {
			config, powerOff := b.configWithPowerOff()
			if s, err := b.load.newDefaultClient(config); err != nil {
				t.Error(err)
			} else {
				b.load.defaultClients <- s
			}
			return powerOff
		}
		records := b.run(15*time.Second, func(ctx context.Context) {
			powerOff := start()
			pause(ctx, 950*time.Millisecond)
			powerOff()
			pause(ctx, 10*time.Second)
			start()
			pause(ctx, 950*time.Millisecond)
			if err := b.load.StopDefaultClient(); err != nil {
				t.Error(err)
			}
		})
		for outcome, want := range map[history.Outcome]int{history.OK: 10, history.Fail: 50} {
			if n := count(records, func(r wire.Record) bool { return r.Route == wire.RouteDefaultClient && r.Outcome == outcome }); n != want {
				t.Errorf("%d requests have the outcome %s, want %d", n, outcome, want)
			}
		}
		if err := b.load.ResetDefaultClient(); err == nil {
			t.Error("a default client was started after the end of the load")
		}
	})
}
