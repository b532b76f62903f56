package target

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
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

func TestACertificateErrorEndsEveryWait(t *testing.T) {
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	withoutCA := &Target{ServerName: "vault", dial: func(context.Context, string, int) (net.Conn, error) {
		return net.Dial("tcp", server.Listener.Addr().String())
	}}
	untrusted := withoutCA.podState(t.Context(), corev1.Pod{})
	replaced := untrusted
	replaced.Pod.DeletionTimestamp = new(metav1.Now())
	for name, c := range map[string]struct {
		state PodState
		waits bool
	}{
		"unknown CA":            {untrusted, false},
		"no client certificate": {PodState{Err: withHint(errors.New("remote error: tls: certificate required"), "")}, false},
		"a terminating pod":     {replaced, true},
		"no response":           {PodState{Err: context.DeadlineExceeded}, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			states, began := []PodState{{Initialized: true}, c.state}, time.Now()
			_, activeErr := activeOf(ctx, func(context.Context) ([]PodState, error) { return states, nil })
			_, healthyErr := waitHealthy(ctx, func(context.Context) bool { return false },
				func(context.Context) ([]PodState, error) { return states, c.state.Err })
			if took := time.Since(began); (took > 0) != c.waits {
				t.Errorf("%s: the waits took %s", name, took)
			}
			if !errors.Is(activeErr, c.state.Err) || !errors.Is(healthyErr, c.state.Err) {
				t.Errorf("%s: got %v and %v, want the pod's error", name, activeErr, healthyErr)
			}
		})
	}
}
