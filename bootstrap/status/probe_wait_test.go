package status

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
)

type unsealedVault struct{ Vault }

func (unsealedVault) SealStatus(context.Context) (vault.Seal, error) {
	return vault.Seal{Initialised: true}, nil
}

// caughtUpAt is a CatchUp that lags until the given time.
type caughtUpAt time.Time

func (c caughtUpAt) Shut() {}

func (c caughtUpAt) Behind(context.Context) error {
	if time.Now().Before(time.Time(c)) {
		return errors.New("no leader")
	}
	return nil
}

func TestKubeletProbesWaitForAChange(t *testing.T) {
	const kubelet = "kube-probe/1.34"
	for name, c := range map[string]struct {
		agent       string
		changeAfter time.Duration
		wantCode    int
		wantTime    time.Duration
	}{
		"a change during the probe": {kubelet, 390 * time.Millisecond, http.StatusOK, 400 * time.Millisecond},
		"a later change":            {kubelet, time.Minute, http.StatusServiceUnavailable, kubeletWait},
		"another client":            {"curl/8.5.0", 390 * time.Millisecond, http.StatusServiceUnavailable, 0},
	} {
		for _, path := range []string{"/readyz", "/status?started"} {
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				b := NewBoard("vault-0")
				b.Surround(Surroundings{Vault: unsealedVault{}, CatchUp: caughtUpAt(start.Add(c.changeAfter))})
				change := time.AfterFunc(c.changeAfter, func() { b.Set(Status{Answers: true, Initialised: true}, false) })
				defer change.Stop()
				request, response := httptest.NewRequest(http.MethodGet, path, nil), httptest.NewRecorder()
				request.Header.Set("User-Agent", c.agent)

				b.Handler().ServeHTTP(response, request)

				if response.Code != c.wantCode {
					t.Errorf("%s: %s returned %d, want %d", name, path, response.Code, c.wantCode)
				}
				if time.Since(start) != c.wantTime {
					t.Errorf("%s: %s took %s, want %s", name, path, time.Since(start), c.wantTime)
				}
			})
		}
	}
}

// The kubelet needs ten failures to notice that the sidecar is unready, and Vault restarts faster than that.
func TestARestartedVaultDoesNotStartWhileThePodWouldBeWronglyReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBoard("vault-0")
		b.Set(Status{Answers: true, Initialised: true}, false)
		expect := func(path string, want int) {
			t.Helper()
			response := httptest.NewRecorder()
			b.Handler().ServeHTTP(response, httptest.NewRequest(http.MethodGet, path, nil))
			if response.Code != want {
				t.Errorf("%s returned %d, want %d", path, response.Code, want)
			}
		}
		b.around = Surroundings{Vault: unsealedVault{}, CatchUp: caughtUpAt(time.Now())}
		expect("/readyz", http.StatusOK)
		expect("/status?started", http.StatusOK)

		b.around.CatchUp = caughtUpAt(time.Now().Add(time.Hour))
		b.Resume(b.Past())
		expect("/status?started", http.StatusServiceUnavailable)
		time.Sleep(readyFor)
		expect("/status?started", http.StatusOK)
	})
}
