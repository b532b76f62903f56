package kube

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestRetryKeepsTheCause(t *testing.T) {
	busy, denied := errors.New("busy"), errors.New("denied")
	for name, c := range map[string]struct {
		results []error // a further attempt blocks until it is interrupted
		pending string
		want    string
		took    time.Duration
	}{
		"success":                   {[]error{busy, nil}, "not checked", "", time.Second},
		"permanent error":           {[]error{denied}, "", "denied", 0},
		"interrupted later attempt": {[]error{busy}, "not checked", "busy", time.Minute},
		"interrupted first attempt": {nil, "", "deadline exceeded", time.Minute},
		"pending":                   {nil, "not checked", "not checked", time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			retry := Retry{Interval: time.Second, Timeout: time.Minute, Pending: c.pending,
				Permanent: func(err error) bool { return errors.Is(err, denied) }}
			began, attempts := time.Now(), 0
			err := retry.Do(t.Context(), func(ctx context.Context) error {
				attempts++
				if attempts <= len(c.results) {
					return c.results[attempts-1]
				}
				<-ctx.Done()
				return ctx.Err()
			})
			testutil.WantError(t, name, err, c.want)
			if took := time.Since(began); took != c.took {
				t.Errorf("%s: took %s, want %s", name, took, c.took)
			}
		})
	}
}
