package probe

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/portforward"
	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
)

const (
	// callTimeout bounds one call to the control API. The slowest call, stop, waits for operations in flight.
	callTimeout = 15 * time.Second
	// retryEvery is the retry interval while the prober is unreachable.
	retryEvery = 200 * time.Millisecond
	// idleTimeout is shorter than the 5 s after which the prober closes an unused connection. A port-forward passes
	// that on late, and net/http does not repeat a POST request.
	idleTimeout = 2 * time.Second
)

// errRejected means that the prober did not accept the content of a request.
var errRejected = errors.New("the prober returned 400 Bad Request")

// errUnsupported means that the prober is too old to know the path of a request.
var errUnsupported = errors.New("the prober returned 404 Not Found")

// link is a client of a prober's control API.
type link struct {
	http  *http.Client
	close func()
}

// forward prepares a port-forward to a prober in the cluster. It does not connect yet.
func forward(config *rest.Config, client kubernetes.Interface, namespace, pod string) (*link, error) {
	tunnel, err := portforward.New(config, client, namespace, pod)
	if err != nil {
		return nil, err
	}
	return newLink(func(ctx context.Context, _, _ string) (net.Conn, error) { return tunnel.Dial(ctx, wire.Port) }, tunnel.Close), nil
}

func newLink(dial func(ctx context.Context, network, address string) (net.Conn, error), closeTunnel func()) *link {
	transport := &http.Transport{DialContext: dial, MaxIdleConnsPerHost: 4, IdleConnTimeout: idleTimeout}
	return &link{http: &http.Client{Transport: transport}, close: func() {
		transport.CloseIdleConnections()
		closeTunnel()
	}}
}

// send calls the control API. in and out are JSON values, or nil. It never retries; the caller may.
func (l *link) send(ctx context.Context, method, path string, in, out any) error {
	var body io.Reader = http.NoBody
	if in != nil {
		text, err := json.Marshal(in)
		if err != nil {
			return fmt.Errorf("encoding the request to the prober: %w", err)
		}
		body = bytes.NewReader(text)
	}
	if !strings.HasPrefix(path, wire.PathFinal) { // the final read is bounded only by the caller's context
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, callTimeout)
		defer cancel()
	}
	resp, err := l.do(ctx, method, path, body)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if out == nil {
		return nil
	}
	if err := json.NewDecoder(resp.Body).Decode(out); err != nil {
		return fmt.Errorf("reading the prober's response: %w", err)
	}
	return nil
}

// do calls the control API and converts a non-2xx response to an error.
func (l *link) do(ctx context.Context, method, path string, body io.Reader) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://prober"+path, body)
	if err != nil {
		return nil, fmt.Errorf("creating the request to the prober: %w", err)
	}
	resp, err := l.http.Do(req)
	if err != nil {
		return nil, fmt.Errorf("querying the prober: %w", err)
	}
	if resp.StatusCode/100 != 2 {
		defer resp.Body.Close()
		text, _ := io.ReadAll(io.LimitReader(resp.Body, 4<<10)) // a partial body is enough for the message
		switch resp.StatusCode {
		case http.StatusNotFound:
			return nil, errUnsupported
		case http.StatusBadRequest:
			return nil, fmt.Errorf("%w: %s", errRejected, strings.TrimSpace(string(text)))
		}
		return nil, fmt.Errorf("the prober returned %s: %s", resp.Status, strings.TrimSpace(string(text)))
	}
	return resp, nil
}

// await waits until the prober responds.
func (l *link) await(ctx context.Context) error {
	return kube.Retry{Interval: retryEvery, Timeout: 30 * time.Second}.Do(ctx, func(ctx context.Context) error {
		return l.send(ctx, http.MethodGet, wire.PathHealth, nil, nil)
	})
}

// fetch reads the entries after n from one of the prober's lists. dropped counts the entries that the prober
// discarded because its buffer was full.
func fetch[T any](ctx context.Context, l *link, path string, n int64) (items []T, dropped int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	resp, err := l.do(ctx, http.MethodGet, path+"?after="+strconv.FormatInt(n, 10), http.NoBody)
	if err != nil {
		return nil, 0, err
	}
	defer resp.Body.Close()
	// A missing or invalid count can only come from another program.
	if dropped, err = strconv.ParseInt(resp.Header.Get(wire.HeaderDropped), 10, 64); err != nil {
		return nil, 0, errors.New("the server on the prober's port is not a prober")
	}
	dec := json.NewDecoder(resp.Body)
	for {
		var item T
		err := dec.Decode(&item)
		if errors.Is(err, io.EOF) {
			return items, dropped, nil
		}
		if err != nil {
			return nil, 0, fmt.Errorf("reading the prober's records: %w", err)
		}
		items = append(items, item)
	}
}
