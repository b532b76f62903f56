package ops

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestASlowReadIsNotAMissingRecord(t *testing.T) {
	for name, c := range map[string]struct {
		readTakes, appearsAfter time.Duration
		want                    error
	}{
		"slow read":                 {2 * recordedWithin, 0, nil},
		"slow read, started early":  {2 * recordedWithin, time.Second, nil},
		"missing record":            {time.Millisecond, 2 * recordedWithin, errTimedOut},
		"missing record, slow read": {2 * recordedWithin, time.Hour, errTimedOut},
		"read hangs":                {time.Hour, 0, context.DeadlineExceeded},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			err := new(loss).await(t.Context(), func(ctx context.Context) (bool, error) {
				found := time.Since(began) >= c.appearsAfter
				select {
				case <-time.After(c.readTakes):
					return found, nil
				case <-ctx.Done():
					return false, ctx.Err()
				}
			})
			if !errors.Is(err, c.want) {
				t.Errorf("%s: %v, want %v", name, err, c.want)
			}
		})
	}
}
