package load

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/fakevault"
	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
	"github.com/vaultproof/vaultproof/pkg/record/history"
)

// onlyLogins configures a load that only logs in, and therefore has no token.
func onlyLogins(change func(*wire.Stream)) func(*wire.Config) {
	return func(c *wire.Config) {
		login := wire.Stream{Kind: wire.Login, Route: "ingress", Mount: "tenant-a", Role: fakevault.Role, JWT: fakevault.JWT, Rate: 50}
		if change != nil {
			change(&login)
		}
		c.Rate, c.Token, c.Mount, c.Prefix, c.Streams = 0, "", "", "", []wire.Stream{login}
	}
}

func TestLogins(t *testing.T) { synctest.Test(t, testLogins) }

func testLogins(t *testing.T) {
	b := newBench(t, onlyLogins(nil))
	var stalled, resumed int64
	records := b.run(4*time.Second, func(ctx context.Context) {
		pause(ctx, time.Second)
		stalled = b.load.clock.Now()
		resume := b.server.Stall()
		pause(ctx, time.Second)
		resume()
		resumed = b.load.clock.Now()
	})
	if n := len(records); n < 190 || n > 210 {
		t.Errorf("%d logins in 4 s, want about 200", n)
	}
	late := 0
	for _, r := range records {
		if r.Kind != LoginKind || r.Route != "ingress" || r.Key != "tenant-a" || r.Outcome != history.OK {
			t.Fatalf("a login against a healthy server: %+v", r)
		}
		if r.Due > stalled && r.Due < resumed && r.Return >= resumed {
			late++
		}
		if strings.Contains(r.Value+r.Error, "hvs.") {
			t.Errorf("a token is in a record: %+v", r)
		}
	}
	if late < 40 {
		t.Errorf("%d logins waited for a server that stalled for a second, want a second's worth: the schedule must not wait", late)
	}
	b.final() // there is nothing to read, and it takes no time
}

func TestRefusedLogins(t *testing.T) { synctest.Test(t, testRefusedLogins) }

func testRefusedLogins(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*wire.Stream)
		want   string
	}{
		"another token": {func(s *wire.Stream) { s.JWT = "somebody.elses.token" }, "HTTP 403 permission denied"},
		"another role":  {func(s *wire.Stream) { s.Role = "admin" }, `HTTP 400 invalid role name "admin" for the service account's token`},
	} {
		b := newBench(t, onlyLogins(c.change))
		records := b.run(200*time.Millisecond, nil)
		if len(records) == 0 {
			t.Errorf("%s: no login was attempted", name)
		}
		for _, r := range records {
			if r.Outcome != history.Fail || r.Error != c.want {
				t.Errorf("%s: %s (%s), want a failure with %q", name, r.Outcome, r.Error, c.want)
			}
		}
	}
}

func TestLoginsRequireMountRoleAndToken(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*wire.Stream)
		want   string
	}{
		"no mount": {func(s *wire.Stream) { s.Mount = "" }, "a mount is required"},
		"no role":  {func(s *wire.Stream) { s.Role = "" }, "a role and"},
		"no token": {func(s *wire.Stream) { s.JWT = "" }, "service account token are required"},
	} {
		cfg := wire.Config{Address: "https://vault.example", CAPEM: []byte("a CA")}
		onlyLogins(c.change)(&cfg)
		if err := cfg.WithDefaults().Validate(); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
	cfg := wire.Config{Address: "https://vault.example", CAPEM: []byte("a CA")}
	onlyLogins(nil)(&cfg)
	cfg.Streams = append(cfg.Streams, wire.Stream{Kind: wire.Token, Rate: 1})
	if err := cfg.WithDefaults().Validate(); err == nil || !strings.Contains(err.Error(), "load requires a token") {
		t.Errorf("with another stream in addition to the logins: %v, want an error about the token", err)
	}
}
