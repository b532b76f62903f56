package load

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/fakevault"
	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
	"github.com/vaultproof/vaultproof/pkg/record/history"
)

// mixed configures a stream of each kind, and registers on a separate route.
func mixed(c *wire.Config) {
	c.Rate = 50
	c.Streams = []wire.Stream{
		{Kind: wire.Journal, Rate: 20},
		{Kind: wire.Transit, Mount: "transit", Rate: 20},
		{Kind: wire.Token, Rate: 20},
		{Kind: wire.Lease, Mount: "ssh", Rate: 20},
		{Kind: wire.Register, Route: "vault-1", Pod: "vault-1", Rate: 10},
	}
}

func count(records []wire.Record, is func(wire.Record) bool) (n int) {
	for _, r := range records {
		if is(r) {
			n++
		}
	}
	return n
}

func TestEveryKindIsSent(t *testing.T) { synctest.Test(t, testEveryKindIsSent) }

func testEveryKindIsSent(t *testing.T) {
	b := newBench(t, mixed)
	records := b.run(4*time.Second, nil)
	for kind, want := range map[history.Kind]int{
		history.Read: 120, history.Write: 120, history.Append: 80, history.Encrypt: 40, history.Decrypt: 40,
		history.Issue: 40, history.Use: 80, history.Revoke: 20,
	} {
		if n := count(records, func(r wire.Record) bool { return r.Kind == kind }); n < want-8 || n > want+20 {
			t.Errorf("%d operations of kind %s, want about %d", n, kind, want)
		}
	}
	clients := map[int]string{}
	for _, r := range records {
		if err := r.Validate(); err != nil {
			t.Errorf("%+v: %v", r, err)
		}
		// Only the use of a revoked grant fails.
		if (r.Outcome != history.OK) != r.Denied {
			t.Errorf("an operation failed against a healthy server: %+v", r)
		}
		if strings.Contains(r.Error+r.Key, "hvs.") || strings.Contains(r.Error+r.Key, "creds/") {
			t.Errorf("the id of a token or lease is in a record: %+v", r)
		}
		if r.Kind == history.Decrypt && (r.Want == "" || r.Value != r.Want) {
			t.Errorf("a decryption gave %q, want %q", r.Value, r.Want)
		}
		if r.Kind != history.Read && (r.Route != "") != strings.HasPrefix(r.Key, "vault-1/") {
			t.Errorf("key %s on route %q", r.Key, r.Route)
		}
		stream := r.Route + "/" + kindsOf(r.Kind, r.Key)
		if other, used := clients[r.Client]; used && other != stream {
			t.Errorf("client %d is used by both %s and %s", r.Client, other, stream)
		}
		clients[r.Client] = stream
	}
	b.evaluate(records)
	tokens, leases := b.server.CountLive()
	if tokens < 8 || tokens > grantsAlive || leases < 8 || leases > grantsAlive {
		t.Errorf("%d tokens and %d leases live, want 8 to %d of each", tokens, leases, grantsAlive)
	}
	final := b.final()
	var appended []string
	for _, r := range records {
		if r.Kind == history.Append {
			appended = append(appended, r.Value)
		}
	}
	found := slices.Clone(final.Journals["journal-0"])
	slices.Sort(appended)
	slices.Sort(found)
	if !slices.Equal(found, appended) {
		t.Errorf("the journal has %d entries, %d were appended", len(found), len(appended))
	}
}

// kindsOf returns the kind of stream that an operation belongs to.
func kindsOf(kind history.Kind, key string) string {
	switch kind {
	case history.Read, history.Write:
		return wire.Register
	case history.Append:
		return wire.Journal
	case history.Encrypt, history.Decrypt:
		return wire.Transit
	default:
		name, _, _ := strings.Cut(key, "-")
		return name
	}
}

// Decryptions from before a fault do not show that the key is still there after it.
func TestFinalDecryptsAllCiphertexts(t *testing.T) {
	synctest.Test(t, testFinalDecryptsAllCiphertexts)
}

func testFinalDecryptsAllCiphertexts(t *testing.T) {
	b := newBench(t, func(c *wire.Config) {
		c.Streams = []wire.Stream{{Kind: wire.Transit, Mount: "transit", Rate: 20}}
	})
	encrypted := count(b.run(2*time.Second, nil), func(r wire.Record) bool { return r.Kind == history.Encrypt && r.Outcome == history.OK })
	answering := func(status int) error {
		b.server.Intercept(func(w http.ResponseWriter, r *http.Request) {
			if status != http.StatusOK && strings.Contains(r.URL.Path, "/decrypt/") {
				w.WriteHeader(status)
			}
		})
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		_, err := b.load.Final(ctx)
		return err
	}
	if err := answering(http.StatusInternalServerError); err == nil || !strings.Contains(err.Error(), "the data encrypted") {
		t.Errorf("while nothing can be decrypted, Final returned %v", err)
	}
	for status, want := range map[int]func(wire.Record) bool{
		http.StatusOK:         func(r wire.Record) bool { return r.Outcome == history.OK && r.Value == r.Want },
		http.StatusBadRequest: func(r wire.Record) bool { return r.Denied },
	} {
		since := len(b.records)
		if err := answering(status); err != nil {
			t.Errorf("where decryptions are answered with %d: %v", status, err)
		}
		if n := count(b.records[since:], func(r wire.Record) bool { return r.Aux && r.Kind == history.Decrypt && want(r) }); n != encrypted || n == 0 {
			t.Errorf("%d texts were decrypted at the end with an answer of %d, want the %d that were encrypted", n, status, encrypted)
		}
	}
}

// In real time, more operations overlap for the race detector than on a fake clock. Their number depends on the machine.
func TestEveryKindAtOnce(t *testing.T) {
	b := newBench(t, mixed)
	for _, r := range b.run(3*time.Second, nil) {
		if err := r.Validate(); err != nil {
			t.Errorf("%+v: %v", r, err)
		}
	}
}

// The records contain the evidence that a Vault lost tokens or restored revoked ones.
func TestLostAndRestoredGrantsAreRecorded(t *testing.T) {
	synctest.Test(t, testLostAndRestoredGrantsAreRecorded)
}

func testLostAndRestoredGrantsAreRecorded(t *testing.T) {
	b := newBench(t, mixed)
	var revived, forgotten int64
	records := b.run(9*time.Second, func(ctx context.Context) {
		pause(ctx, 4*time.Second)
		b.server.Revive()
		revived = b.load.clock.Now()
		pause(ctx, 4*time.Second)
		b.server.Forget()
		forgotten = b.load.clock.Now()
	})
	revoked := map[string]bool{}
	back, lost := map[string]bool{}, map[string]bool{}
	for _, r := range records {
		name, _, _ := strings.Cut(r.Key, "-")
		switch {
		case r.Kind == history.Revoke && r.Return < revived && r.Outcome == history.OK:
			revoked[r.Key] = true
		case r.Kind == history.Use && r.Outcome == history.OK && r.Call > revived && revoked[r.Key]:
			back[name] = true
		case r.Kind == history.Use && r.Denied && r.Call > forgotten && !revoked[r.Key]:
			lost[name] = true
		}
	}
	if !back["token"] || !back["lease"] {
		t.Errorf("a use of what was revoked and came back was seen of %v, want of tokens and leases", back)
	}
	if !lost["token"] || !lost["lease"] {
		t.Errorf("a use of what was forgotten was seen as denied of %v, want of tokens and leases", lost)
	}
}

// OpenBao rejects an unknown token with a shorter message than Vault, and so does a standby that has not received the
// token yet. In the final read this counts as a response, and as a lost token if it persists.
func TestTokensThatOpenBaoDoesNotKnow(t *testing.T) {
	synctest.Test(t, testTokensThatOpenBaoDoesNotKnow)
}

func testTokensThatOpenBaoDoesNotKnow(t *testing.T) {
	b := newBench(t, func(c *wire.Config) { c.Streams = []wire.Stream{{Kind: wire.Token, Rate: 20}} })
	b.run(4*time.Second, nil)
	for name, c := range map[string]struct {
		heals time.Duration
		lost  bool
	}{"a standby that catches up": {time.Second, false}, "permanently lost": {time.Hour, true}} {
		since, began := len(b.records), time.Now()
		b.server.Intercept(func(w http.ResponseWriter, r *http.Request) {
			if strings.Contains(r.URL.Path, "/auth/token/") && time.Since(began) < c.heals {
				w.WriteHeader(http.StatusForbidden)
				_, _ = w.Write([]byte(`{"errors":["permission denied"]}`))
			}
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		_, err := b.load.Final(ctx)
		cancel()
		ended := map[string]bool{}
		for _, r := range b.records[:since] {
			ended[r.Key] = ended[r.Key] || r.Kind == history.Revoke
		}
		lost := count(b.records[since:], func(r wire.Record) bool { return r.Denied && !ended[r.Key] })
		if err != nil || lost > 0 != c.lost {
			t.Errorf("%s: %d living tokens count as lost, %v", name, lost, err)
		}
	}
}

func TestGrantsAreNotUsedConcurrentlyDuringAStall(t *testing.T) {
	synctest.Test(t, testGrantsAreNotUsedConcurrentlyDuringAStall)
}

func testGrantsAreNotUsedConcurrentlyDuringAStall(t *testing.T) {
	b := newBench(t, func(c *wire.Config) { mixed(c); c.Timeout = 500 * time.Millisecond })
	// A stall need not begin with a revocation, so delay the first one too.
	var delayed atomic.Bool
	b.server.Intercept(func(_ http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "revoke") && !delayed.Swap(true) {
			time.Sleep(600 * time.Millisecond)
		}
	})
	records := b.run(10*time.Second, func(ctx context.Context) {
		pause(ctx, 2*time.Second)
		for range 5 {
			resume := b.server.Stall()
			pause(ctx, 600*time.Millisecond)
			resume()
			pause(ctx, 700*time.Millisecond)
		}
	})
	slices.SortFunc(records, func(a, b wire.Record) int { return int(a.Call - b.Call) })
	ended, revoked := map[string]int64{}, map[string]bool{}
	for _, r := range records {
		switch r.Kind {
		case history.Use, history.Revoke, history.Issue:
			if r.Call < ended[r.Key] {
				t.Errorf("%s of %s began before the operation before had ended", r.Kind, r.Key)
			}
			ended[r.Key] = r.Return
			if r.Denied && !revoked[r.Key] {
				t.Errorf("%s of %s was recorded as denied, but the grant was not revoked", r.Kind, r.Key)
			}
			if r.Kind == history.Revoke && r.Outcome == history.OK {
				revoked[r.Key] = true
			}
		}
	}
	if n := count(records, func(r wire.Record) bool { return r.Kind == history.Revoke && r.Outcome == history.Unknown }); n == 0 {
		t.Error("no revocation is in doubt after a stall")
	}
}

// A stream to a pod follows it to a new address, and reports when the pod is gone.
func TestADirectRouteFollowsItsPod(t *testing.T) { synctest.Test(t, testADirectRouteFollowsItsPod) }

func testADirectRouteFollowsItsPod(t *testing.T) {
	b := newBench(t, func(c *wire.Config) { mixed(c); c.Pods = wire.Pods{"vault-1": "10.0.0.1"} })
	routeClient := b.load.streams[5].client
	var dialled []string
	dial := b.load.dialPod("vault-1", func(ctx context.Context, network, address string) (net.Conn, error) {
		dialled = append(dialled, address)
		return b.server.Dial(ctx, network, address)
	})
	routeClient.pool.Dial = dial
	read := func() reply {
		routeClient.pool.CloseIdleConnections()
		return routeClient.read(t.Context(), "k")
	}
	if r := read(); r.outcome != history.OK {
		t.Errorf("a read of the pod is %s (%s)", r.outcome, r.err)
	}
	b.load.SetPods(wire.Pods{"vault-1": "10.0.0.2"})
	read()
	if want := []string{"10.0.0.1:8200", "10.0.0.2:8200"}; !slices.Equal(dialled, want) {
		t.Errorf("dialled %v, want %v", dialled, want)
	}
	b.load.SetPods(nil)
	if r := read(); r.outcome != history.Fail || !strings.Contains(r.err, "pod vault-1 no longer exists") {
		t.Errorf("a read of a pod that is gone is %s (%s)", r.outcome, r.err)
	}
}

func TestADirectRouteFindsADeposedLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, mixed)
		deposed := fakevault.NewInMemory("vault-1")
		defer deposed.Close()
		b.load.streams[5].client.pool.Dial = deposed.Dial
		stale := history.Stale(ops(b.run(time.Second, nil)), nil)
		if len(stale) == 0 || !strings.Contains(stale[0].Text, "served by vault-1") {
			t.Errorf("got the stale reads %v, want some of vault-1", stale)
		}
	})
}

// Revoking a lost lease succeeds, and must not hide the loss.
func TestEveryLostLeaseIsFound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, func(c *wire.Config) {
			c.Rate, c.Streams = 0, []wire.Stream{{Kind: wire.Lease, Mount: "ssh", Rate: 0.5}}
		})
		// The server numbers leases as the load does. It loses every third one.
		b.server.Intercept(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			r.Body = io.NopCloser(bytes.NewReader(body))
			var n int
			if _, err := fmt.Sscanf(string(body), `{"lease_id":"ssh/creds/load/%d"}`, &n); err == nil && n%3 == 0 {
				http.Error(w, `{"errors":["invalid lease"]}`, http.StatusBadRequest)
			}
		})
		issued := count(b.run(601*time.Second, nil), func(r wire.Record) bool { return r.Kind == history.Issue })
		b.final()
		lost := map[string]bool{}
		for _, f := range history.Gone(ops(b.records)) {
			lost[f.Key] = true
		}
		if len(lost) != issued/3 {
			t.Errorf("%d of %d lost leases were found", len(lost), issued/3)
		}
	})
}

// A pending request keeps a standby from becoming active. One that is pending on a frozen leader finds its stale reads.
func TestOnlyDirectRequestsToAStandbyEndEarly(t *testing.T) {
	for standby, want := range map[bool]time.Duration{true: standbyTimeout, false: 2 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t, func(c *wire.Config) {
				c.Rate, c.Streams = 1, []wire.Stream{{Kind: wire.Register, Route: "vault-1", Pod: "vault-1", Rate: 1}}
			})
			b.load.IsStandby = func(string) bool { return standby }
			records := b.run(2*time.Second, func(ctx context.Context) {
				pause(ctx, 500*time.Millisecond)
				t.Cleanup(b.server.Stall())
			})
			longest := map[string]time.Duration{}
			for _, r := range records {
				longest[r.Route] = max(longest[r.Route], time.Duration(r.Return-r.Due))
			}
			if longest["vault-1"] != want {
				t.Errorf("standby %t: a direct request took %s, want %s", standby, longest["vault-1"], want)
			}
			if longest[""] != 2*time.Second {
				t.Errorf("standby %t: a request through the Service took %s, want 2s", standby, longest[""])
			}
		})
	}
}
