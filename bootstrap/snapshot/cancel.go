package snapshot

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
)

const (
	// leavingEvery is how often a running snapshot checks whether Vault is stopping. Between that signal and the
	// step-down, the preStop hook only reads a token from the key store.
	leavingEvery = 50 * time.Millisecond
	// retryAfterCancel is the delay before this pod retries, so that snapshots cannot keep Vault unresponsive all the
	// time. Another pod that becomes active does not wait.
	retryAfterCancel = time.Minute
)

// errCanceled means that a snapshot was canceled to unblock Vault. It is not a failure.
var errCanceled = errors.New("the snapshot was canceled because Vault's role changed")

// streaming returns the context for reading a snapshot, which is canceled once Vault is no longer active or is about to
// stop. Vault cannot step down or seal until it has written the snapshot, and meanwhile holds its state lock and blocks
// all requests. That would last as long as the upload.
func (t *Taker) streaming(ctx context.Context) (streaming context.Context, end func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	abort := func() { cancel(errCanceled) }
	t.abort.Store(&abort)
	if t.busy.Load() && !t.active.Load() { // the role was lost just before
		abort()
	}
	if t.Leaving != nil {
		go func() {
			for ; ctx.Err() == nil; delay.Sleep(ctx, leavingEvery) {
				if t.Leaving() {
					abort()
				}
			}
		}()
	}
	return ctx, func() {
		t.abort.Store(nil)
		cancel(nil)
	}
}

// recordCancel records a canceled snapshot, which stays due. One cancellation is harmless, but repeated ones are
// reported, because nothing else would explain the missing snapshots.
func (t *Taker) recordCancel() {
	wait := min(retryAfterCancel, t.Every)
	t.again = time.Now().Add(wait)
	t.report.Next = t.again
	t.Log.Info("snapshot canceled: Vault is stopping, is no longer active or is not responding; the pod that is active next will retry", "in", wait.String())
	t.yielded++
	if t.yielded > 1 {
		t.report.Error = fmt.Sprintf("the last %d snapshots were canceled because Vault stopped, lost leadership or did not respond while writing them: check whether Vault has enough CPU, and whether its disk or the snapshot store is slow", t.yielded)
		t.sendReport()
	}
}
