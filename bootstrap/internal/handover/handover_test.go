package handover

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
)

const own, other = "https://vault-0:8200", "https://vault-1:8200"

// standIn fakes Vault's sys/leader and sys/step-down.
type standIn struct {
	mu     sync.Mutex
	active bool
	sealed bool
	denies bool
	steps  int // requested step-downs
	// onStep simulates the nth step-down, counted from 1.
	onStep func(v *standIn, n int)
	leader string
}

func (v *standIn) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch {
	case v.sealed:
		w.WriteHeader(http.StatusServiceUnavailable)
		_ = json.NewEncoder(w).Encode(map[string]any{"errors": []string{"Vault is sealed"}})
	case r.URL.Path == "/v1/sys/leader":
		_ = json.NewEncoder(w).Encode(map[string]any{"ha_enabled": true, "is_self": v.active, "leader_address": v.leader})
	case r.URL.Path == "/v1/sys/step-down" && r.Method == http.MethodPut:
		v.steps++
		if v.denies || r.Header.Get("X-Vault-Token") != "the-token" {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		w.WriteHeader(http.StatusNoContent)
		v.onStep(v, v.steps)
	default:
		w.WriteHeader(http.StatusNotFound)
	}
}

// Leader and StepDown make the stand-in a Vault that needs no network.
func (v *standIn) Leader(context.Context) (vault.Leader, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return vault.Leader{Self: v.active, Address: v.leader}, nil
}

func (v *standIn) StepDown(context.Context, []byte) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.steps++
	v.onStep(v, v.steps)
	return nil
}

func (v *standIn) set(active bool, leader string) { v.active, v.leader = active, leader }

// later changes the fake after d, like an accepted step-down.
func (v *standIn) later(d time.Duration, change func()) {
	time.AfterFunc(d, func() {
		v.mu.Lock()
		defer v.mu.Unlock()
		change()
	})
}

func moves(v *standIn, _ int) {
	v.later(80*time.Millisecond, func() { v.set(false, own) }) // the old address lingers
	v.later(200*time.Millisecond, func() { v.set(false, other) })
}

// attempt runs a handover from v, whose token read is counted.
func attempt(t *testing.T, v *standIn, token func(context.Context) ([]byte, error)) (
	message string, reads int, took time.Duration, err error,
) {
	t.Helper()
	srv := httptest.NewTLSServer(v)
	t.Cleanup(srv.Close)
	ca := filepath.Join(t.TempDir(), "ca.crt")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: srv.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := vault.New(srv.URL, ca, "example.com")
	if err != nil {
		t.Fatal(err)
	}
	// The fake clock stands still during a request, so a busy machine causes no timeout.
	synctest.Test(t, func(t *testing.T) {
		fresh, freshErr := c.Fresh() // an idle connection would stop that clock
		if freshErr != nil {
			t.Fatal(freshErr)
		}
		ctx, cancel := context.WithTimeout(t.Context(), Budget)
		defer cancel()
		begin := time.Now()
		message, err = (&Handover{Vault: fresh, Secret: "vault-handover-token",
			Token: func(ctx context.Context) ([]byte, error) { reads++; return token(ctx) },
		}).Run(ctx)
		took = time.Since(begin)
	})
	return message, reads, took, err
}

func good(context.Context) ([]byte, error) { return []byte("the-token"), nil }

func TestNothingToHandOver(t *testing.T) {
	for name, tt := range map[string]struct {
		vault *standIn
		want  string
	}{
		"standby": {&standIn{leader: other}, "not active"},
		"sealed":  {&standIn{sealed: true}, "cannot confirm that Vault is active"},
	} {
		t.Run(name, func(t *testing.T) {
			message, reads, _, err := attempt(t, tt.vault, good)
			if err != nil || !strings.Contains(message, tt.want) {
				t.Errorf("message %q, error %v", message, err)
			}
			if reads != 0 || tt.vault.steps != 0 {
				t.Errorf("%d reads of custody, %d step-downs; want none", reads, tt.vault.steps)
			}
		})
	}
}

func TestHandsOver(t *testing.T) {
	for name, tt := range map[string]struct {
		onStep func(*standIn, int)
		steps  int
	}{
		"at once": {moves, 1},
		"elected again, then another": {func(v *standIn, n int) {
			if n == 1 {
				v.later(60*time.Millisecond, func() { v.set(false, "") })
				v.later(250*time.Millisecond, func() { v.set(true, own) })
				return
			}
			moves(v, n)
		}, 2},
		"the first step-down has no effect": {func(v *standIn, n int) {
			if n == 2 {
				moves(v, n)
			}
		}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			// Use a fake clock: a stall longer than stuckAfter would abort the handover.
			synctest.Test(t, func(t *testing.T) {
				v := &standIn{active: true, leader: own, onStep: tt.onStep}
				message, err := (&Handover{Vault: v, Token: good}).Run(t.Context())
				if err != nil || !strings.Contains(message, other) {
					t.Errorf("message %q, error %v", message, err)
				}
				if v.steps != tt.steps {
					t.Errorf("%d step-downs, want %d", v.steps, tt.steps)
				}
			})
		})
	}
}

func TestFails(t *testing.T) {
	// slack covers the polling intervals. An unnecessary wait would take at least moveTimeout.
	const slack = time.Second
	for name, tt := range map[string]struct {
		vault  *standIn
		token  func(context.Context) ([]byte, error)
		want   []string
		within time.Duration
	}{
		"denied": {&standIn{active: true, leader: own, denies: true}, good, []string{"vault-handover-token", "handover policy"}, slack},
		"custody fails": {&standIn{active: true, leader: own}, func(context.Context) ([]byte, error) { return nil, errors.New("no permission") },
			[]string{"no permission"}, slack},
		"custody stalls": {&standIn{active: true, leader: own}, func(ctx context.Context) ([]byte, error) { <-ctx.Done(); return nil, ctx.Err() },
			[]string{"cannot read the handover token"}, tokenTimeout + slack},
		"stays active": {&standIn{active: true, leader: own, onStep: func(*standIn, int) {}}, good, []string{"no other pod"}, againAfter + moveTimeout + slack},
		"no other": {&standIn{active: true, leader: own, onStep: func(v *standIn, _ int) { v.set(false, "") }}, good,
			[]string{"no new leader was elected"}, stuckAfter + slack},
		"sealed on the way": {&standIn{active: true, leader: own, onStep: func(v *standIn, _ int) { v.sealed = true }}, good,
			[]string{"Vault is sealed"}, moveTimeout + slack},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, _, took, err := attempt(t, tt.vault, tt.token)
			for _, want := range tt.want {
				if err == nil || !strings.Contains(err.Error(), want) {
					t.Errorf("error %v; want one that contains %q", err, want)
				}
			}
			if err != nil && strings.Contains(err.Error(), "the-token") {
				t.Error("the error holds the token")
			}
			if took > tt.within {
				t.Errorf("it took %s, want at most %s", took, tt.within)
			}
			if errors.Is(err, ErrStuck) != (name == "no other") {
				t.Errorf("error %v; want ErrStuck only when no leader is elected", err)
			}
			if tt.vault.steps > attempts {
				t.Errorf("%d step-downs", tt.vault.steps)
			}
		})
	}
}

// hung never responds.
type hung struct{}

func (hung) Leader(ctx context.Context) (vault.Leader, error) {
	<-ctx.Done()
	return vault.Leader{}, ctx.Err()
}
func (hung) StepDown(ctx context.Context, _ []byte) error { <-ctx.Done(); return ctx.Err() }

func TestVaultHangs(t *testing.T) { synctest.Test(t, testVaultHangs) }

func testVaultHangs(t *testing.T) {
	begin := time.Now()
	message, err := (&Handover{Vault: hung{}, Token: good}).Run(t.Context())
	if err != nil || message == "" || time.Since(begin) > roleTimeout {
		t.Errorf("message %q, error %v after %s", message, err, time.Since(begin))
	}
}

// After the handover Vault stays up for as long as traffic may still come, and
// no longer than the hook may take; where nothing moved there is no wait.
func TestStaysUntilClientsHaveFollowed(t *testing.T) {
	synctest.Test(t, testStaysUntilClientsHaveFollowed)
}

func testStaysUntilClientsHaveFollowed(t *testing.T) {
	run := func(ctx context.Context, leads bool) time.Duration {
		begin := time.Now()
		h := &Handover{Vault: &yielding{leads: leads}, Token: good, Settle: 300 * time.Millisecond}
		if _, err := h.Run(ctx); err != nil {
			t.Fatal(err)
		}
		return time.Since(begin)
	}
	if took := run(t.Context(), true); took < 300*time.Millisecond {
		t.Errorf("left %s after the start, before clients could follow", took)
	}
	if took := run(t.Context(), false); took >= 300*time.Millisecond {
		t.Errorf("a standby waited %s for nothing", took)
	}
}

// yielding is a Vault that steps down on request.
type yielding struct{ leads bool }

func (y *yielding) Leader(context.Context) (vault.Leader, error) {
	if y.leads {
		return vault.Leader{Self: true, Address: own}, nil
	}
	return vault.Leader{Address: other}, nil
}

func (y *yielding) StepDown(context.Context, []byte) error { y.leads = false; return nil }

// draining is a Vault that does not respond for some time after a step-down.
type draining struct {
	yielding
	until time.Time
}

func (d *draining) Leader(ctx context.Context) (vault.Leader, error) {
	if !d.leads {
		delay.Sleep(ctx, time.Until(d.until))
	}
	leader, _ := d.yielding.Leader(ctx)
	return leader, ctx.Err()
}

func TestWaitsForABlockedVaultAndThenForwards(t *testing.T) {
	for blocked, want := range map[time.Duration]error{30 * time.Second: nil, time.Hour: errBlocked} {
		synctest.Test(t, func(t *testing.T) {
			begin := time.Now()
			h := &Handover{Vault: &draining{yielding{leads: true}, begin.Add(blocked)}, Token: good, Settle: Settle}
			ctx, cancel := context.WithTimeout(t.Context(), Budget+Settle)
			defer cancel()
			_, err := h.Run(ctx)
			if !errors.Is(err, want) {
				t.Errorf("blocked for %s: error %v, want %v", blocked, err, want)
			}
			if took, want := time.Since(begin).Round(time.Second), min(2*blocked-usualHandover, Budget)+Settle; took != want {
				t.Errorf("blocked for %s: Vault stopped after %s, want %s", blocked, took, want)
			}
		})
	}
}

func TestStepDownWaitsForASlowRequest(t *testing.T) {
	for name, tt := range map[string]struct {
		slowFor time.Duration
		err     error
		want    time.Duration
	}{
		"no slow request":             {},
		"until it completes":          {slowFor: 6 * time.Second, want: 6 * time.Second},
		"it does not complete":        {slowFor: time.Hour, want: slowRequestWait},
		"the policy denies the query": {slowFor: time.Hour, err: errors.New("permission denied")},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				begin := time.Now()
				var steppedDown time.Duration
				v := &standIn{active: true, leader: own, onStep: func(v *standIn, _ int) {
					steppedDown = time.Since(begin)
					v.set(false, other)
				}}
				h := &Handover{Vault: v, Token: good}
				h.LongestRequest = func(context.Context, []byte) (time.Duration, error) {
					if time.Since(begin) >= tt.slowFor {
						return time.Millisecond, nil
					}
					return time.Second + time.Since(begin), tt.err
				}
				_, err := h.Run(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				if steppedDown != tt.want {
					t.Errorf("Vault stepped down after %s, want %s", steppedDown, tt.want)
				}
			})
		})
	}
}
