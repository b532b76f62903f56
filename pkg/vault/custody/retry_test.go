package custody

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// retries returns the number of attempts and the total time for a call that always fails with code.
func retries(t *testing.T, code codes.Code, within time.Duration) (calls int, after time.Duration) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), within)
	defer cancel()
	begin := time.Now()
	r := &retryer{ctx, firstPause, quotaPause}
	for {
		calls++
		pause, again := r.Retry(status.Error(code, "fault"))
		if !again {
			return calls, time.Since(begin)
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return calls, time.Since(begin)
		}
	}
}

// A stopping active pod has 2 s to read its token. One failure must not use all of that time.
func TestBackoffFitsTheDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for range 1000 {
			if calls, _ := retries(t, codes.Unavailable, 2*time.Second); calls < 3 {
				t.Fatalf("%d tries in 2 s while the server is unavailable, want 3 at least", calls)
			}
			if calls, _ := retries(t, codes.Unavailable, 5*time.Second); calls > 5 {
				t.Fatalf("%d tries in 5 s while the server is unavailable, want at most 5", calls)
			}
			if calls, after := retries(t, codes.ResourceExhausted, 2*time.Second); calls != 2 || after > time.Second {
				t.Fatalf("%d attempts in %s with an exhausted quota; want one retry and no wait for a second", calls, after)
			}
			if calls, _ := retries(t, codes.ResourceExhausted, 5*time.Second); calls != 2 {
				t.Fatalf("%d tries in 5 s while a quota is used up, want 2", calls)
			}
			if calls, _ := retries(t, codes.ResourceExhausted, time.Minute); calls > 5 {
				t.Fatalf("%d tries in a minute while a quota is used up", calls)
			}
			if calls, _ := retries(t, codes.PermissionDenied, time.Minute); calls != 1 {
				t.Fatalf("a denied call was made %d times", calls)
			}
		}
	})
}
