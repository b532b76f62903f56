package ops

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/pkg/fault"
)

// Witness waits until Vault logs that it cannot open the file.
func (l *auditLoss) Witness(ctx context.Context) (fault.Witness, error) {
	logLine := &lineMatcher{word: "unable to open file for sink"}
	err := l.await(ctx, func(ctx context.Context) (bool, error) {
		_ = l.request(ctx, "cubbyhole/vaultproof-audit-witness") // any audited request triggers the error
		logLine.lines = nil
		err := auditReader{target: l.r.Target, pod: l.pod, since: l.from}.containerLog(ctx, &lineWriter{inspect: logLine.inspect}, false)
		return len(logLine.lines) > 0, err
	})
	if err != nil {
		return fault.Witness{}, l.r.ObservationError(fmt.Errorf("%w: Vault in pod %s did not log a failure to open %s: %w", fault.ErrNoWitness, l.pod, l.lost.file(), err))
	}
	return fault.Witness{Evidence: "Vault's log in pod " + l.pod + ": " + logLine.word + " " + l.lost.file(), At: time.Now()}, nil
}

// errLogRotated means that the log was rotated, so its earlier records are unavailable.
var errLogRotated = errors.New("the log was rotated after the request")

// rotationAttempts limits the attempts when the log is rotated before it is read.
const rotationAttempts = 3

// canaryRequest is the outcome of a uniquely named request.
type canaryRequest struct {
	sent        time.Time
	err         error
	devices     int     // the number of working devices
	missingFrom *device // the first device without a record of the request
}

// sendCanary sends a request and looks for it in every readable, unfiltered device.
func (l *auditLoss) sendCanary(ctx context.Context, list []device) (c canaryRequest, err error) {
	for range rotationAttempts {
		c, err = l.sendCanaryOnce(ctx, list)
		if !errors.Is(err, errLogRotated) {
			break
		}
	}
	return c, err
}

func (l *auditLoss) sendCanaryOnce(ctx context.Context, list []device) (canaryRequest, error) {
	name, c := canaryName(), canaryRequest{sent: time.Now(), devices: len(list)}
	c.err = l.request(ctx, "cubbyhole/"+name)
	if c.err != nil {
		return c, nil
	}
	for _, d := range unfiltered(list) {
		err := l.await(ctx, func(ctx context.Context) (bool, error) {
			found := &lineMatcher{word: name}
			err := auditReader{target: l.r.Target, pod: l.pod, since: c.sent.Add(-skew)}.read(ctx, d, &lineWriter{inspect: found.inspect})
			return len(found.lines) > 0, err
		})
		switch {
		case errors.Is(err, errUnreadableDevice):
			l.r.Omit("audit device %s (%v)", d, err)
		case errors.Is(err, errTimedOut) && d.stdout() && l.rotatedAfter(ctx, c.sent):
			return c, fmt.Errorf("looking for a request in the log of pod %s: %w", l.pod, errLogRotated)
		case errors.Is(err, errTimedOut):
			c.missingFrom = &d
			return c, nil
		case err != nil:
			return c, err
		}
	}
	return c, nil
}

// rotatedAfter reports whether the Vault container's log starts after the given time. It returns false on error.
func (l *auditLoss) rotatedAfter(ctx context.Context, at time.Time) bool {
	begins, err := auditReader{target: l.r.Target, pod: l.pod}.begins(ctx)
	return err == nil && begins.After(at)
}

// request reads path, which appears unhashed in the audit log. A write would remain in the cubbyhole of the user's token.
func (l *auditLoss) request(ctx context.Context, path string) error {
	_, err := l.root.Logical().ReadWithContext(ctx, path)
	return err
}

// canaryName returns a unique name.
func canaryName() string { return "vaultproof-audit-" + strings.ToLower(rand.Text()) }

// errTimedOut means that a condition was not met in time.
var errTimedOut = errors.New("timed out")

// attemptTimeout bounds one attempt of await.
const attemptTimeout = 30 * time.Second

// await polls until attempt succeeds or fails permanently. It gives up only after an attempt that started when
// recordedWithin had elapsed, because one read of a log can take longer than that on an overloaded machine.
func (l *auditLoss) await(ctx context.Context, attempt func(context.Context) (bool, error)) error {
	deadline := time.Now().Add(recordedWithin)
	return wait.PollUntilContextCancel(ctx, 250*time.Millisecond, true, func(ctx context.Context) (bool, error) {
		last := !time.Now().Before(deadline)
		ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
		defer cancel()
		ok, err := attempt(ctx)
		switch {
		case ok && err == nil:
			return true, nil
		case last || errors.Is(err, errUnreadableDevice):
			return false, cmp.Or(err, errTimedOut)
		}
		return false, nil
	})
}
