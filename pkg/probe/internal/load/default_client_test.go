package load

import (
	"context"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/history"
	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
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
	config.Address = b.server.URL
	if err := config.ConfigureTLS(&api.TLSConfig{CACertBytes: b.server.CA()}); err != nil {
		b.t.Fatal(err)
	}
	config.HttpClient.Transport.(*http.Transport).DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := b.server.Dial(ctx, network, address)
		opened := generation.Load()
		return silentConn{conn, func() bool { return generation.Load() != opened }}, err
	}
	b.t.Cleanup(b.server.CloseClientConnections)
	return config, func() { generation.Add(1) }
}

// A real vault/api client reads once per second, with a timeout of 2 s.
func TestOnlyPingsCloseASilentConnection(t *testing.T) {
	for name, c := range map[string]struct {
		tune     func(*api.Config)
		min, max time.Duration
	}{
		"default": {func(*api.Config) {}, time.Minute, time.Hour},
		"pings": {func(config *api.Config) {
			config.HttpClient.Transport.(*http.Transport).HTTP2 = &http.HTTP2Config{SendPingTimeout: 2 * time.Second, PingTimeout: 2 * time.Second}
		}, 4 * time.Second, 6 * time.Second},
	} {
		bubble(t, func(t *testing.T) {
			b := newBench(t, nil)
			config, powerOff := b.configWithPowerOff()
			config.Timeout = 2 * time.Second
			c.tune(config)
			client, err := api.NewClient(config)
			if err != nil {
				t.Fatal(err)
			}
			client.SetToken(b.cfg.Token)
			read := func() error {
				_, err := client.Logical().ReadWithContext(t.Context(), "secret/data/key")
				return err
			}
			if err := read(); err != nil {
				t.Fatal(err)
			}
			powerOff()
			began := time.Now()
			for time.Since(began) < time.Minute && read() != nil {
				time.Sleep(time.Second)
			}
			if outage := time.Since(began); outage < c.min || outage > c.max {
				t.Errorf("%s: the outage lasted %s, want %s to %s", name, outage, c.min, c.max)
			}
		})
	}
}

func TestDefaultClientKeepsItsConnectionUntilItIsReplaced(t *testing.T) {
	bubble(t, func(t *testing.T) {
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
		records := b.run(11900*time.Millisecond, func(ctx context.Context) {
			powerOff := start()
			pause(ctx, 950*time.Millisecond)
			powerOff()
			pause(ctx, 10*time.Second)
			start()
		})
		for outcome, want := range map[history.Outcome]int{history.OK: 20, history.Fail: 100} {
			if n := count(records, func(r wire.Record) bool { return r.Route == wire.RouteDefaultClient && r.Outcome == outcome }); n != want {
				t.Errorf("%d requests have the outcome %s, want %d", n, outcome, want)
			}
		}
		if err := b.load.ResetDefaultClient(); err == nil {
			t.Error("a default client was started after the end of the load")
		}
	})
}
