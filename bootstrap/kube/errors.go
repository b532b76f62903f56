package kube

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
)

// Errors for use with errors.Is.
var (
	// ErrAbsent: this process has no access to a Kubernetes API at all.
	ErrAbsent = errors.New("no access to the Kubernetes API")
	// ErrForbidden: authentication or authorization failed.
	ErrForbidden = errors.New("the API server denied the request")
	// ErrConflict: the object was replaced or modified since it was read.
	ErrConflict = errors.New("the object has changed since it was read")
	// ErrNotFound: there is no such object.
	ErrNotFound = errors.New("not found")
	// ErrInvalid: the API server or an admission webhook does not accept the change.
	ErrInvalid = errors.New("the API server rejected the change")
	// ErrUnavailable: no response, or a retryable error.
	ErrUnavailable = errors.New("the API server is not responding")
)

// Kind classifies an error for a metric label: forbidden, conflict, absent-pod, invalid, unavailable, canceled or
// other.
func Kind(err error) string {
	for _, k := range []struct {
		err  error
		kind string
	}{{ErrForbidden, "forbidden"}, {ErrConflict, "conflict"}, {ErrNotFound, "absent-pod"}, {ErrInvalid, "invalid"},
		{ErrUnavailable, "unavailable"}, {context.Canceled, "canceled"}} {
		if errors.Is(err, k.err) {
			return k.kind
		}
	}
	return "other"
}

// transportError classifies a request that got no response. If the caller's context ended, it returns that cause.
func transportError(caller context.Context, err error) error {
	if caller.Err() != nil {
		return fmt.Errorf("request abandoned: %w", context.Cause(caller))
	}
	return fmt.Errorf("%w: %w", ErrUnavailable, err)
}

// statusError classifies an unsuccessful response. The body is a Status object unless a proxy responded.
func statusError(code int, body []byte) error {
	var status struct {
		Kind    string `json:"kind"`
		Reason  string `json:"reason"`
		Message string `json:"message"`
	}
	detail := fmt.Sprintf("status %d", code)
	if json.Unmarshal(body, &status) == nil && status.Kind == "Status" {
		detail = fmt.Sprintf("status %d %s: %s", code, status.Reason, status.Message)
	}
	class := ErrUnavailable // retryable: 5xx, 429, or a response that is not from the API server
	switch {
	case code == http.StatusUnauthorized || code == http.StatusForbidden:
		class = ErrForbidden
	case code == http.StatusNotFound:
		class = ErrNotFound
	case code == http.StatusConflict:
		class = ErrConflict
	case code >= 400 && code < 500 && code != http.StatusTooManyRequests && code != http.StatusRequestTimeout:
		class = ErrInvalid
	}
	return fmt.Errorf("%w (%s)", class, detail)
}
