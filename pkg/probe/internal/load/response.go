package load

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
	"github.com/vaultproof/vaultproof/pkg/record/history"
)

// reply is the result of a request.
type reply struct {
	outcome history.Outcome
	version int
	value   string
	pod     string
	err     string
	// mismatch is set when Vault refused a write because of its version.
	mismatch bool
	// denied is set if Vault definitively reported that the object does not exist.
	denied bool
	// ttlSeconds is the TTL of a token or lease.
	ttlSeconds int64
}

// into copies the result into an operation's record.
func (r reply) into(op *history.Op) {
	op.Outcome, op.Version, op.Pod, op.Error, op.Denied = r.outcome, r.version, r.pod, r.err, r.denied
}

// rejected reports whether Vault lacks the token or the mount of the request.
func (r reply) rejected() bool { return history.TokenRejected(r.err) || history.MountMissing(r.err) }

// evaluate converts a response to a reply. good parses a successful response and returns what is missing from it; if
// anything is, the outcome is unknown.
func (a answer) evaluate(good func(body []byte, r *reply) (missing string)) reply {
	if a.status == 0 {
		return a.reply
	}
	r := a.reply
	if a.status != http.StatusOK && a.status != http.StatusNoContent {
		r.outcome, r.err = refused(a.status, a.body)
		if a.redirected { // the first pod may have applied the request before it redirected
			r.outcome = history.Unknown
		}
		return r
	}
	r.outcome = history.OK
	if missing := good(a.body, &r); missing != "" {
		r.outcome, r.err = history.Unknown, missing
	}
	return r
}

// errorsOf returns the errors of a response as one string.
func errorsOf(body []byte) string {
	var got struct {
		Errors []string `json:"errors"`
	}
	if json.Unmarshal(body, &got) != nil {
		return ""
	}
	return strings.Join(strings.Fields(strings.Join(got.Errors, "; ")), " ")
}

// refused returns the outcome of a write that got an error response.
func refused(status int, body []byte) (history.Outcome, string) {
	text := errorsOf(body)
	message := strings.TrimSpace(fmt.Sprintf("%s%d %s", wire.StatusPrefix, status, text))
	switch {
	case status == http.StatusTemporaryRedirect:
		// A standby forwards a write, and redirects only if it got no response: the active pod may have died after it
		// applied the write.
		return history.Unknown, message
	case status < 500:
		// Vault rejects these requests before it touches the storage.
		return history.Fail, message
	case strings.Contains(text, "Vault is sealed"), strings.Contains(text, "local node not active"):
		return history.Fail, message
	default:
		return history.Unknown, message
	}
}

// plain returns a short, stable message for a network error: without ports or the URL, which differs for each key.
func plain(err error) string {
	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		err = wrapped.Err
	}
	var op *net.OpError
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return wire.TimeoutMark + ": no response in time"
	case errors.As(err, &op) && op.Timeout():
		return op.Op + ": " + wire.TimeoutMark
	case errors.As(err, &op):
		return op.Op + ": " + op.Err.Error()
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return "the connection was closed before the response"
	default:
		return err.Error()
	}
}
