package target

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// The caller must not mistake a sealed pod for an unresponsive one.
func TestACanceledQueryKeepsThePreviousState(t *testing.T) {
	ctx, end := context.WithCancel(t.Context())
	sealed := errors.New("pod vault-0 is sealed")
	looks := 0
	states, err := waitHealthy(ctx, func(context.Context) bool { return false }, func(ctx context.Context) ([]PodState, error) {
		if looks++; looks == 1 {
			return []PodState{{Initialized: true, Sealed: true}}, sealed
		}
		end()
		return nil, ctx.Err()
	})
	if !errors.Is(err, sealed) || len(states) != 1 || !states[0].Sealed {
		t.Errorf("%+v (%v), want the sealed pod", states, err)
	}
}

func TestVaultIsPolledLessOftenWhileAPodIsNotReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const away = 12 * time.Second
		began := time.Now()
		unready := func(context.Context) bool { return time.Since(began) < away }
		looks := 0
		_, err := waitHealthy(t.Context(), unready, func(ctx context.Context) ([]PodState, error) {
			if looks++; unready(ctx) {
				return nil, errors.New("pod vault-0 is sealed")
			}
			return nil, nil
		})
		if took := time.Since(began); err != nil || took != away || looks != 4 {
			t.Errorf("healthy after %s and %d queries (%v), want as soon as the pod is Ready, after %s, and 4", took, looks, err, away)
		}
	})
}

func TestARequestRejectedJustBeforeTheDeadlineKeepsThePreviousState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute+time.Millisecond)
		defer cancel()
		began, sealed := time.Now(), errors.New("pod vault-0 is sealed")
		states, err := waitHealthy(ctx, func(context.Context) bool { return false }, func(context.Context) ([]PodState, error) {
			if time.Since(began) >= time.Minute {
				return nil, errors.New("rate: Wait(n=1) would exceed context deadline")
			}
			return []PodState{{Initialized: true, Sealed: true}}, sealed
		})
		if !errors.Is(err, sealed) || len(states) != 1 {
			t.Errorf("%+v (%v), want the sealed pod", states, err)
		}
	})
}
