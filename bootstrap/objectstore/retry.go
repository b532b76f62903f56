package objectstore

import (
	"errors"
	"io"
	"net/http"
	"slices"
	"syscall"
	"time"

	"google.golang.org/api/googleapi"
)

// retryFor is how long one upload request is retried. It matches the client's limit for each chunk of a large upload;
// the client does not retry small uploads by default.
const retryFor = 32 * time.Second

// retrier decides whether to retry an upload request.
type retrier struct {
	since time.Time // of the first failure in a row
}

// shouldRetry receives the outcome of each request; err is nil on success.
func (p *retrier) shouldRetry(err error) bool {
	if !transient(err) {
		p.since = time.Time{}
		return false
	}
	if p.since.IsZero() {
		p.since = time.Now()
	}
	return time.Since(p.since) < retryFor
}

// transient reports whether a failure is retryable.
func transient(err error) bool {
	if answer, ok := errors.AsType[*googleapi.Error](err); ok {
		return answer.Code >= 500 || answer.Code == http.StatusTooManyRequests || answer.Code == http.StatusRequestTimeout
	}
	causes := []error{io.EOF, io.ErrUnexpectedEOF, syscall.ECONNRESET, syscall.ECONNREFUSED, syscall.EPIPE}
	return slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) })
}
