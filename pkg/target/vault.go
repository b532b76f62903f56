package target

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/kube/portforward"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// clientTimeout bounds one request to one pod.
const clientTimeout = 10 * time.Second

// Pod returns a Vault client that connects to one pod through the API server's port-forward. Unless TLS is disabled,
// it verifies the pod's certificate against the target's CA and server name. The client has no token, does not retry,
// and takes no address or TLS setting from the environment. The returned function closes its connections.
func (t *Target) Pod(ctx context.Context, pod string) (*api.Client, func(), error) {
	return t.podClient(pod, time.Minute, t.readsOnly)
}

func (t *Target) podClient(pod string, idleTimeout time.Duration, readsOnly bool) (*api.Client, func(), error) {
	transport := &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return t.dialPort(ctx, pod, t.Port())
		},
		TLSHandshakeTimeout: clientTimeout,
		MaxIdleConnsPerHost: 96, // each new connection costs a port-forward and a TLS handshake
		IdleConnTimeout:     idleTimeout,
	}
	if !t.Plaintext {
		var err error
		transport.TLSClientConfig, err = t.TLS()
		if err != nil {
			return nil, nil, err
		}
	}
	sender := NoRedirects(hintTransport{transport, t.listens.host})
	if readsOnly {
		sender = readOnlyTransport{sender, readsVault}
	}
	config := &api.Config{
		Address:      t.Address(),
		HttpClient:   &http.Client{Transport: sender},
		Timeout:      clientTimeout,
		MaxRetries:   0,
		CloneHeaders: false,
	}
	client, err := vaultclient.New(config, "")
	if err != nil {
		dropInvalidVariables()
		client, err = vaultclient.New(config, "")
	}
	if err != nil {
		return nil, nil, fmt.Errorf("pod %s: %w", pod, err)
	}
	return client, transport.CloseIdleConnections, nil
}

// NoRedirects wraps a transport so that a redirect is returned as a [*RedirectError]. A standby that cannot forward a
// request redirects the client to the pod that it considers active. Vault's client follows one redirect, which
// reaches the same pod if the transport has a fixed destination, and treats a second redirect as success.
func NoRedirects(transport http.RoundTripper) http.RoundTripper {
	return noRedirectTransport{transport}
}

type noRedirectTransport struct{ http.RoundTripper }

func (w noRedirectTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := w.RoundTripper.RoundTrip(request)
	if err != nil || response.StatusCode < 300 || response.StatusCode >= 400 {
		return response, err
	}
	_, _ = io.CopyN(io.Discard, response.Body, 4<<10) // so that the connection is reused
	_ = response.Body.Close()
	redirect := &RedirectError{Code: response.StatusCode}
	redirect.URL, _ = response.Location() // URL stays nil without a valid Location
	return nil, redirect
}

// RedirectError is the error for a request that Vault redirected.
type RedirectError struct {
	Code int      // the HTTP status, 300 to 399
	URL  *url.URL // the Location header; nil if there is none
}

func (e *RedirectError) Error() string {
	where := "an unspecified location"
	if e.URL != nil {
		where = e.URL.Redacted()
	}
	return fmt.Sprintf("Vault did not serve the request and redirected it to %s (HTTP %d)", where, e.Code)
}

// TLS returns the TLS configuration that verifies this target's listeners.
func (t *Target) TLS() (*tls.Config, error) {
	config := &tls.Config{ServerName: t.ServerName, MinVersion: tls.VersionTLS12}
	if len(t.CA) == 0 {
		return config, nil
	}
	config.RootCAs = x509.NewCertPool()
	if !config.RootCAs.AppendCertsFromPEM(t.CA) {
		return nil, errors.New("the target's CA contains no PEM certificate")
	}
	return config, nil
}

// DialPod opens a connection to a port of a pod through the API server's port-forward, so it works from outside the
// pod network. [VaultPort] is translated to this Vault's API port, unless another Vault listener uses that port.
func (t *Target) DialPod(ctx context.Context, pod string, port int) (net.Conn, error) {
	if port == VaultPort && !t.usesDefaultPort {
		port = t.Port()
	}
	return t.dialPort(ctx, pod, port)
}

func (t *Target) dialPort(ctx context.Context, pod string, port int) (net.Conn, error) {
	if t.dial != nil {
		return t.dial(ctx, pod, port)
	}
	return portforward.Dial(ctx, t.Config, t.Client, t.Namespace, pod, port)
}

var errClientCertificate = errors.New("Vault's listener requires a client certificate (tls_require_and_verify_client_cert)")

// isCertificateError reports whether either side of a connection rejected the other's certificate. Waiting does not
// change that.
func isCertificateError(err error) bool {
	return errors.As(err, new(*tls.CertificateVerificationError)) || errors.Is(err, errClientCertificate)
}

// certificateError returns the first certificate error of a pod that is not being replaced, or nil.
func certificateError(states []PodState) error {
	for _, s := range states {
		if isCertificateError(s.Err) && s.Pod.DeletionTimestamp == nil {
			return s.Err
		}
	}
	return nil
}

// hintTransport is a RoundTripper that adds a remediation to known connection errors.
type hintTransport struct {
	http.RoundTripper
	host string // the only address on which Vault listens; empty if a port-forward can reach it
}

func (e hintTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := e.RoundTripper.RoundTrip(request)
	if err != nil {
		err = withHint(err, e.host)
	}
	return response, err
}

// withHint matches on the messages of crypto/tls, which has no types for these errors, and of the kubelet.
func withHint(err error, host string) error {
	const second = `set port in a target file to the port of a second "tcp" listener on 127.0.0.1`
	switch text := err.Error(); {
	case strings.Contains(text, "remote error: tls: certificate required"), strings.Contains(text, "remote error: tls: bad certificate"):
		return fmt.Errorf("%w, and vaultproof has none: %s that does not require one: %w", errClientCertificate, second, err)
	case host != "" && strings.Contains(text, "refused"):
		return fmt.Errorf("Vault listens only on %s, which a port-forward cannot reach: %s: %w", host, second, err)
	}
	return err
}
