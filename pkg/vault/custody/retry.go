package custody

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/googleapis/gax-go/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	// firstPause and longestPause are the backoff for an unavailable server. The official client's first backoff is
	// up to 2 s, which is the entire timeout of some callers.
	firstPause, longestPause = 100 * time.Millisecond, 4 * time.Second
	// quotaPause is the initial backoff for an exhausted quota. The quota is per minute, so an immediate retry would
	// only consume more of it.
	quotaPause, longestQuotaPause = time.Second, time.Minute
	// pauseGrowth limits a caller with a 5 s timeout to five attempts, and quotaGrowth to two.
	pauseGrowth, quotaGrowth = 4, 10
)

// retried returns an option that retries a read-only call until ctx ends.
func retried(ctx context.Context) gax.CallOption {
	return gax.WithRetry(func() gax.Retryer { return &retryer{ctx, firstPause, quotaPause} })
}

// retryer holds the backoff state of one call.
type retryer struct {
	ctx                context.Context
	unavailable, quota time.Duration // the next pauses
}

// Retry implements gax.Retryer. If the deadline would expire during a quota backoff, it stops immediately, so that
// the caller gets the quota error.
func (r *retryer) Retry(err error) (time.Duration, bool) {
	switch status.Code(err) {
	case codes.Unavailable:
		return backOff(&r.unavailable, pauseGrowth, longestPause), true
	case codes.ResourceExhausted:
		pause := backOff(&r.quota, quotaGrowth, longestQuotaPause)
		ends, limited := r.ctx.Deadline()
		return pause, !limited || time.Until(ends) > pause
	}
	return 0, false
}

// backOff returns at least half of the next pause, and increases that. The jitter of gax.Backoff starts at zero, and so
// does not limit the number of attempts.
func backOff(next *time.Duration, growth, longest time.Duration) time.Duration {
	pause := *next/2 + rand.N(*next/2)
	*next = min(*next*growth, longest)
	return pause
}
