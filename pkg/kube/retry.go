package kube

import (
	"context"
	"errors"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
)

// Retry repeats an attempt and keeps its last error, which the functions of package wait discard.
type Retry struct {
	Interval time.Duration
	// Timeout also cancels the attempt in progress. If it is zero, only the context limits the attempts.
	Timeout time.Duration
	// Pending is the text of the error if no attempt completes. By default, the interrupted attempt's error is used.
	Pending string
	// Permanent reports whether an error ends the attempts. It may be nil.
	Permanent func(error) bool
}

// Do makes the first attempt immediately. It returns nil after a success, and otherwise the last error. The error of
// an interrupted attempt does not replace an earlier one, because it would hide the cause.
func (r Retry) Do(ctx context.Context, attempt func(context.Context) error) (last error) {
	if r.Timeout != 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, r.Timeout)
		defer cancel()
	}
	if r.Pending != "" {
		last = errors.New(r.Pending)
	}
	// The first attempt is made even if ctx has ended, so last is set whenever the poll fails.
	_ = wait.PollUntilContextCancel(ctx, r.Interval, true, func(ctx context.Context) (bool, error) {
		err := attempt(ctx)
		done := err == nil || r.Permanent != nil && r.Permanent(err)
		if done || last == nil || ctx.Err() == nil {
			last = err
		}
		return done, nil
	})
	return last
}
