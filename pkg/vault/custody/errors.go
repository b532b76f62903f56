package custody

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Error categories, for use with errors.Is.
var (
	ErrExists      = errors.New("already exists")
	ErrNotFound    = errors.New("not found")
	ErrDenied      = errors.New("denied")
	ErrUnavailable = errors.New("unavailable") // retry later; includes quota and deadline errors
	ErrCorrupt     = errors.New("corrupt")     // a checksum does not match
	ErrState       = errors.New("in the wrong state")
	ErrInvalid     = errors.New("invalid")
)

// ErrQuota means that the project's per-minute request quota, which all of its clients share, is
// exhausted. It wraps ErrUnavailable.
var ErrQuota = fmt.Errorf("%w: quota exceeded", ErrUnavailable)

// Error describes a failed key store call: the operation, the resource, the error category and how
// to fix it.
type Error struct {
	Op       string // "create", "add", "read", …
	Resource string // full resource name
	Kind     error  // one of the Err… values; nil if uncategorized
	Remedy   string // how an operator can fix it
	Err      error  // the cause; never contains a payload
}

// Error returns the operation, resource, category, cause and remedy on one line.
func (e *Error) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "custody: cannot %s %s", e.Op, e.Resource)
	if e.Kind != nil {
		fmt.Fprintf(&b, ": %v", e.Kind)
	}
	if e.Err != nil {
		fmt.Fprintf(&b, ": %s", strings.TrimRight(describe(e.Err), "."))
	}
	if e.Remedy != "" {
		fmt.Fprintf(&b, "; %s", e.Remedy)
	}
	return b.String()
}

// Unwrap returns the category and the cause, so that errors.Is matches both.
func (e *Error) Unwrap() []error {
	return slices.DeleteFunc([]error{e.Kind, e.Err}, func(err error) bool { return err == nil })
}

// describe drops the "rpc error: code = X desc = " that gRPC puts in front.
func describe(err error) string {
	if s, ok := status.FromError(err); ok && s.Message() != "" {
		return s.Message()
	}
	return err.Error()
}

// wrap turns what the Secret Manager client returned into an *Error. last is
// the error of the last attempt, which the client's retry loop drops when ctx
// ends; secret is what must not appear in the message (nil if nothing).
func wrap(op, resource string, err, last error, secret []byte) error {
	if err == nil {
		return nil
	}
	interruptedRetry := status.Code(err) == codes.DeadlineExceeded && status.Code(last) != codes.DeadlineExceeded
	ended := interruptedRetry || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)
	cause := err
	if ended && last != nil {
		cause = last
	}
	e := &Error{Op: op, Resource: resource, Err: scrub(cause, secret)}
	if errors.Is(err, context.Canceled) || status.Code(err) == codes.Canceled {
		e.Err = context.Canceled // canceled by the caller, not a key store failure
		return e
	}
	e.Kind, e.Remedy = kindOf(err, cause)
	if ended && last != nil {
		e.Err = fmt.Errorf("retried until the deadline, last error: %w", e.Err)
	}
	return e
}

// kindOf maps a gRPC code to an error category and a remedy.
//
//lint:ignore ST1008 the kind is what is looked up, not a failure of looking
func kindOf(err, cause error) (kind error, remediation string) {
	switch status.Code(cause) {
	case codes.AlreadyExists:
		return ErrExists, "use the existing secret, or delete it first"
	case codes.NotFound:
		return ErrNotFound, "check the project and the name prefix, or create the secret"
	case codes.PermissionDenied:
		return ErrDenied, "grant this service account the required Secret Manager role on the secret"
	case codes.Unauthenticated:
		return ErrDenied, "check the projected token's audience and expiry, and that the key store trusts this cluster's signing keys"
	case codes.ResourceExhausted:
		return ErrQuota, "the quota is per minute and shared by the whole project: check Secret Manager's quota usage to find the consumer, or request an increase"
	case codes.Unavailable, codes.DeadlineExceeded, codes.Aborted, codes.Internal:
		if strings.Contains(cause.Error(), "x509:") || strings.Contains(cause.Error(), "tls:") {
			return ErrUnavailable, "check that the configured CA signed the key store's certificate"
		}
		return ErrUnavailable, "check that the key store endpoint is up and reachable, then retry"
	case codes.DataLoss:
		return ErrCorrupt, "store the payload again"
	case codes.FailedPrecondition:
		return ErrState, "check the state of the secret's versions"
	case codes.InvalidArgument, codes.OutOfRange:
		return ErrInvalid, "check the name and the size of the payload (at most 64 KiB, not empty)"
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return ErrUnavailable, "check that the key store endpoint is up and reachable, then retry"
	}
	return nil, ""
}

// scrub keeps the payload out of the error if the server echoes its input.
func scrub(err error, secret []byte) error {
	if len(secret) == 0 || !bytes.Contains([]byte(err.Error()), secret) {
		return err
	}
	return status.Error(status.Code(err), "the server's message is omitted because it contains the payload")
}
