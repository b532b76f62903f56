package bounded

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestWorkDoesNotWaitForBlockedWork(t *testing.T) {
	for _, c := range []struct {
		deadline, within time.Duration
		allocated        int
		want             string
	}{
		{time.Hour, time.Minute, 0, "the limit is 1m0s and 16 MiB"},
		{time.Hour, time.Second, 64 << 20, "the limit is 1m0s and 16 MiB"},
		{time.Second, time.Second, 0, "deadline exceeded"},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), c.deadline)
			defer cancel()
			start := time.Now()
			_, err := Work(ctx, time.Minute, 16<<20, func() ([]byte, error) {
				data := make([]byte, c.allocated)
				<-t.Context().Done()
				return data, nil
			})
			if err == nil || !strings.Contains(err.Error(), c.want) || time.Since(start) > c.within {
				t.Errorf("%+v: got %v after %s", c, err, time.Since(start))
			}
		})
	}
}
