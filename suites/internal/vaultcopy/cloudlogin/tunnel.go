package cloudlogin

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"
)

const (
	requestTimeout   = 30 * time.Second
	maxResponseBytes = 64 << 10
)

// tunnelScript connects its input and output to the host $0 and the port $1. Vault's Alpine image has nc, and its UBI
// image has bash. Unlike the arguments of wget, the stream appears in neither the audit log of Kubernetes nor the list
// of processes. The script ends when either side closes, so it leaves no process in Vault's container. It polls,
// because `wait -n` misses a side that has already closed.
const tunnelScript = `if command -v nc >/dev/null; then exec nc -w 20 "$0" "$1"; fi
command -v bash >/dev/null || { echo "the image has neither nc nor bash" >&2; exit 127; }
exec bash -c 'exec 3<>"/dev/tcp/$0/$1" || exit
cat <&0 >&3 & request=$!
cat <&3 & response=$!
while kill -0 $request && kill -0 $response; do sleep 0.05; done 2>/dev/null
kill $request $response 2>/dev/null; wait' "$0" "$1"`

// hostPattern excludes text that nc would read as an option.
var hostPattern = regexp.MustCompile(`^[\w:][\w.:-]*$`)

func validHost(address *url.URL) bool { return hostPattern.MatchString(address.Hostname()) }

// send sends one request from the pod's network, where a token server recognizes the pod, and follows no redirect. It
// also returns the body of an error response, which must not be shown.
func (p Pod) send(ctx context.Context, method string, address *url.URL, header http.Header, body string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, address.String(), strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header = header
	failure := make(chan error, 1)
	transport := &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(_ context.Context, _, address string) (net.Conn, error) { return p.dial(ctx, address, failure) },
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		select {
		case err = <-failure: // explains why the connection was closed
		default:
		}
		return nil, fmt.Errorf("connecting to %s from Vault's pod: %w", address.Host, err)
	}
	defer response.Body.Close()
	content, err := io.ReadAll(io.LimitReader(response.Body, maxResponseBytes))
	if err != nil {
		return nil, fmt.Errorf("reading the response of %s: %w", address.Host, err)
	}
	if response.StatusCode != http.StatusOK {
		return content, fmt.Errorf("%s responded with %d %s", address.Host, response.StatusCode, http.StatusText(response.StatusCode))
	}
	return content, nil
}

// dial starts a tunnel. If its command fails, failure receives the error before the connection is closed.
func (p Pod) dial(ctx context.Context, address string, failure chan<- error) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	client, command := net.Pipe()
	go func() {
		defer command.Close()
		// The command exits when the client closes the connection. Canceling it with the request would interrupt that.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*requestTimeout)
		defer cancel()
		err := p.Exec(ctx, quietPipe{command}, quietPipe{command}, "sh", "-c", tunnelScript, host, port)
		if err != nil {
			failure <- err
		}
	}()
	return client, nil
}

// quietPipe hides that a pipe was closed, which client-go would log as an error.
type quietPipe struct{ pipe net.Conn }

func (q quietPipe) Read(b []byte) (int, error) {
	n, err := q.pipe.Read(b)
	if err != nil {
		return n, io.EOF
	}
	return n, nil
}

func (q quietPipe) Write(b []byte) (int, error) {
	_, _ = q.pipe.Write(b)
	return len(b), nil
}
