package ops

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/pkg/target"
)

const (
	// requestTimeout limits one request. The slowest response is the one-second profile.
	requestTimeout = 10 * time.Second
	// maxRedirects allows a second redirect in case the active pod changes between requests.
	maxRedirects = 2
	// retryWindow is the total time for which 5xx responses are retried. Pods briefly know no active pod after an
	// election, whereas a sealed pod keeps failing.
	retryWindow = 15 * time.Second
)

// requester sends unauthenticated requests to pods and follows their redirects.
type requester struct {
	pods  []corev1.Pod
	reach func(ctx context.Context, pod string) (*api.Client, func(), error)
	until time.Time // deadline for retries

	clients map[string]*api.Client
	ends    []func()
}

func newRequester(t *target.Target, pods []corev1.Pod) *requester {
	return &requester{pods: pods, reach: t.Pod, until: time.Now().Add(retryWindow), clients: map[string]*api.Client{}}
}

// requestAll requests every guarded path and the control path from every pod.
func (a *requester) requestAll(ctx context.Context) ([]podResponse, error) {
	var responses []podResponse
	for _, pod := range a.pods {
		for _, path := range append(slices.Clone(guarded), control) {
			response, err := a.request(ctx, pod.Name, path)
			if err != nil {
				return nil, err
			}
			responses = append(responses, response)
		}
	}
	return responses, nil
}

// request sends a request to one pod and follows its redirects. For a path that is not forwarded, a standby responds with
// 307 and the active pod's address before it checks the token (http/handler.go, respondStandby). That reveals no more
// than the public sys/leader, and does not show whether the path is protected.
func (a *requester) request(ctx context.Context, pod, path string) (podResponse, error) {
	response := podResponse{path: path}
	for {
		response.via = append(response.via, pod)
		code, next, err := a.retryServerErrors(ctx, pod, path)
		if err != nil {
			return response, fmt.Errorf("sending %s a request for %s without a token: %w", response.recipients(), path, err)
		}
		response.code = code
		if next == nil {
			return response, nil
		}
		found := podAt(a.pods, next.Hostname())
		if found == "" || found == pod || len(response.via) > maxRedirects {
			response.lost = next.Redacted()
			return response, nil
		}
		pod, path = found, strings.TrimPrefix(next.RequestURI(), "/v1/")
	}
}

// retryServerErrors repeats a request until the status is below 500 or the retry deadline passes.
func (a *requester) retryServerErrors(ctx context.Context, pod, path string) (code int, next *url.URL, err error) {
	_ = wait.PollUntilContextCancel(ctx, 250*time.Millisecond, true, func(ctx context.Context) (bool, error) {
		code, next, err = a.once(ctx, pod, path)
		return err != nil || code < http.StatusInternalServerError || time.Now().After(a.until), nil
	})
	return code, next, err
}

// once sends one request and returns its status and redirect target.
func (a *requester) once(ctx context.Context, pod, path string) (code int, next *url.URL, err error) {
	client, err := a.client(ctx, pod)
	if err != nil {
		return 0, nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, client.Address()+"/v1/"+path, http.NoBody)
	if err != nil {
		return 0, nil, fmt.Errorf("building the request: %w", err)
	}
	response, err := client.CloneConfig().HttpClient.Do(request)
	if elsewhere, ok := errors.AsType[*target.RedirectError](err); ok {
		return elsewhere.Code, elsewhere.URL, nil
	}
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	// An unread body closes the connection, and the next one costs a port-forward and a TLS handshake. The body of a
	// success is not read, because sys/monitor never ends.
	if response.StatusCode >= http.StatusBadRequest {
		_, _ = io.CopyN(io.Discard, response.Body, 4<<10)
	}
	return response.StatusCode, nil, nil
}

func (a *requester) client(ctx context.Context, pod string) (*api.Client, error) {
	if client := a.clients[pod]; client != nil {
		return client, nil
	}
	client, end, err := a.reach(ctx, pod)
	if err != nil {
		return nil, err
	}
	a.clients[pod], a.ends = client, append(a.ends, end)
	return client, nil
}

func (a *requester) close() {
	for _, end := range a.ends {
		end()
	}
}

// podAt returns the name of the pod that host refers to, by IP address or by its name in a headless Service.
func podAt(pods []corev1.Pod, host string) string {
	name, _, _ := strings.Cut(host, ".")
	for _, pod := range pods {
		ip := net.ParseIP(host)
		if ip == nil && pod.Name == name {
			return pod.Name
		}
		for _, known := range append([]corev1.PodIP{{IP: pod.Status.PodIP}}, pod.Status.PodIPs...) {
			if ip != nil && ip.Equal(net.ParseIP(known.IP)) {
				return pod.Name
			}
		}
	}
	return ""
}
