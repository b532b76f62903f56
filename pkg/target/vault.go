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
	"time"

	"github.com/hashicorp/vault/api"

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
