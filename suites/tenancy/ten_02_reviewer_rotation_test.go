package tenancy

import (
	"context"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// Revoking the old reviewer token before Vault has the new one makes logins fail.
func TestRotationThatFailsLoginsIsDetected(t *testing.T) {
	synctest.Test(t, testRotationThatFailsLoginsIsDetected)
}

func testRotationThatFailsLoginsIsDetected(t *testing.T) {
	for name, c := range map[string]struct {
		order []string
		good  bool
	}{
		"replaced, then revoked": {[]string{"replace", "revoke"}, true},
		"revoked, then replaced": {[]string{"revoke", "replace"}, false},
	} {
		var uses, valid atomic.Value
		uses.Store("first")
		valid.Store("first second")
		logins := startFlow(t.Context(), time.Millisecond, func(context.Context) outcome {
			if strings.Contains(valid.Load().(string), uses.Load().(string)) {
				return accepted("p")
			}
			return answered(http.StatusForbidden)
		})
		for _, do := range c.order {
			if err := timeline.Sleep(t.Context(), 20*time.Millisecond); err != nil {
				t.Fatal(err)
			}
			switch do {
			case "replace":
				uses.Store("second")
			case "revoke":
				valid.Store("second")
			}
		}
		if err := allSucceeded(logins.end()); (err == nil) != c.good {
			t.Errorf("%s: %v", name, err)
		}
	}
	if allSucceeded(nil) == nil {
		t.Error("no login at all passes for none that failed")
	}
}

// The replaced token is revoked only after it is no longer in use.
func TestTheStepsOfARotationAreInOrder(t *testing.T) {
	var names []string
	for _, s := range (&rotation{before: map[string]any{}}).steps() {
		names = append(names, s.what)
	}
	all := strings.Join(names, "; ")
	replaced, revoked := strings.Index(all, "replacing the reviewer token"), strings.Index(all, "revoking the old reviewer token")
	if replaced < 0 || revoked < replaced || !strings.Contains(all[revoked:], "switching back to client tokens") {
		t.Errorf("the steps are: %s", all)
	}
}

func TestUnrestoredConfigurationIsDetected(t *testing.T) {
	before := map[string]any{"kubernetes_host": "https://x", "pem_keys": []any{}}
	if err := same("p", before, map[string]any{"kubernetes_host": "https://x", "pem_keys": []any{}}); err != nil {
		t.Errorf("the same: %v", err)
	}
	for _, now := range []map[string]any{{"kubernetes_host": "https://y", "pem_keys": []any{}}, {"kubernetes_host": "https://x", "pem_keys": []any{}, "issuer": "z"}} {
		if same("p", before, now) == nil {
			t.Errorf("%v passes for %v", now, before)
		}
	}
}

func TestFlowDoesNotWaitForHangingLogins(t *testing.T) {
	release := make(chan struct{})
	began := make(chan struct{}, 1000)
	logins := startFlow(t.Context(), time.Millisecond, func(context.Context) outcome {
		began <- struct{}{}
		<-release
		return outcome{}
	})
	for range 5 {
		<-began
	}
	close(release)
	if n := len(logins.end()); n < 5 || len(logins.end()) != n {
		t.Errorf("%d logins, want five at least, and no more later", n)
	}
}

func TestLoginsDoNotPileUpOnASlowMachine(t *testing.T) {
	for took, want := range map[time.Duration]int{
		10 * time.Millisecond:   loginRate,
		990 * time.Millisecond:  loginsAtOnce,
		1990 * time.Millisecond: leastLoginRate,
	} {
		synctest.Test(t, func(t *testing.T) {
			logins := startLimitedFlow(t.Context(), time.Second/loginRate, loginsAtOnce, func(context.Context) outcome {
				time.Sleep(took)
				return accepted("p")
			})
			time.Sleep(10*time.Second - time.Millisecond)
			if got := len(logins.end()); got != 10*want {
				t.Errorf("of logins that take %s %d began in 10 s, want %d a second", took, got, want)
			}
		})
	}
}

func TestOnlyLoginsBeforeACancellationAreEvidence(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	status := http.StatusForbidden
	login, beforeCancel := recordUntilCanceled(ctx, func(context.Context) outcome { return answered(status) })
	login(t.Context())
	cancel()
	status = http.StatusBadGateway
	login(t.Context())
	if got := beforeCancel(); len(got) != 1 || got[0].status() != http.StatusForbidden {
		t.Errorf("got %d logins (%v), want only the one with status 403", len(got), allSucceeded(got))
	}
}
