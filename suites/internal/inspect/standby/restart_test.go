package standby

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

func TestAwait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		polls := 0
		missing := errors.New("pod vault-2 is sealed")
		after := func(n int, last error) func(context.Context) error {
			polls = 0
			return func(context.Context) error {
				if polls++; polls <= n {
					return missing
				}
				return last
			}
		}
		if err := await(t.Context(), &conformance.Case{}, time.Minute, time.Second, after(3, nil)); err != nil || polls != 4 {
			t.Errorf("%v after %d polls, want nil after 4", err, polls)
		}
		began := time.Now()
		if err := await(t.Context(), &conformance.Case{}, time.Minute, time.Second, after(1000, nil)); !errors.Is(err, missing) || time.Since(began) != time.Minute {
			t.Errorf("%v after %s, want the last error after a minute", err, time.Since(began))
		}
		began = time.Now()
		err := await(t.Context(), &conformance.Case{}, time.Hour, time.Second, after(5, errCrashLoop))
		if !errors.Is(err, errCrashLoop) || time.Since(began) > 10*time.Second {
			t.Errorf("%v after %s, want no waiting for a container in a crash loop", err, time.Since(began))
		}
	})
}

func TestNotRecoveredError(t *testing.T) {
	err := notRecoveredError("vault-2", 5*time.Minute, errors.New("pod vault-2 is sealed"), "its container vault waits")
	if want := "standby vault-2 has not recovered after 5m0s: pod vault-2 is sealed (its container vault waits)"; err.Error() != want {
		t.Errorf("%q, want %q", err, want)
	}
	if err := notRecoveredError("vault-2", time.Second, errCrashLoop, ""); strings.Contains(err.Error(), "(") {
		t.Errorf("without a reason: %q", err)
	}
}
