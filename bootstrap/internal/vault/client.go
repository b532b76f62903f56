// Package vault is the client for the Vault in the sidecar's pod. It uses one keep-alive loopback connection with TLS
// verified against the cluster's CA, and neither retries nor follows redirects. All unseal keys pass through it, so New
// rejects addresses outside the pod.
package vault

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/bootstrap/internal/podtls"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

const (
	// pollTimeout bounds the cheap status calls. Vault answers them in about a
	// millisecond; they only take longer while it holds its state lock, as it
	// does in a raft join.
	pollTimeout = 2 * time.Second
	// initTimeout bounds sys/init. It is generous because abandoning the response would lose the only copy of the keys.
	initTimeout = 2 * time.Minute
	// callTimeout bounds every other call.
	callTimeout = 15 * time.Second
)

// Client reaches the Vault of the sidecar's own pod.
type Client struct {
	api *api.Client
	at  endpoint
}

// endpoint is a Vault's address and TLS identity.
type endpoint struct {
	addr, caFile, serverName string
}

// New builds a client for addr (https, loopback), which must present a
// certificate for serverName signed by the CA in caFile (PEM). The CA file is
// read again for every new connection, so that a renewed CA is picked up.
func New(addr, caFile, serverName string) (*Client, error) {
	if err := ownPod(addr); err != nil {
		return nil, err
	}
	return endpoint{addr, caFile, serverName}.client(true)
}

// Fresh returns a client that opens a new connection for each request, because a reused connection keeps its original
// certificate.
func (c *Client) Fresh() (*Client, error) { return c.at.client(false) }

// NewPeer returns a client for another Vault pod. Send it no key.
func NewPeer(addr, caFile string) (*Client, error) {
	u, err := url.Parse(addr)
	if err != nil || u.Scheme != "https" || u.Hostname() == "" {
		return nil, fmt.Errorf("peer address %q must have the form https://host:port: fix --peers", addr)
	}
	return endpoint{addr, caFile, u.Hostname()}.client(true)
}

func (e endpoint) client(keepAlive bool) (*Client, error) {
	own, err := e.hostPort()
	if err != nil {
		return nil, err
	}
	transport := &http.Transport{
		DisableKeepAlives:   !keepAlive,
		MaxIdleConns:        1,
		MaxIdleConnsPerHost: 1,
		IdleConnTimeout:     90 * time.Second,
		DialTLSContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			// A cloned API client follows redirects (Clone drops DisableRedirects), and would leak a token or key.
			if address != own {
				return nil, fmt.Errorf("Vault at %s redirects to %s, and the sidecar does not follow this redirect", own, address)
			}
			conn, err := e.dial(ctx, address)
			if err != nil {
				return nil, err // not a nil *tls.Conn in an interface
			}
			return conn, nil
		},
	}
	client, err := vaultclient.New(&api.Config{
		Address: e.addr,
		HttpClient: &http.Client{
			Transport: transport,
			// net/http would otherwise send the unseal key to the redirect target.
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
		Timeout:          initTimeout,
		MaxRetries:       0,
		DisableRedirects: true,
	}, "")
	if err != nil {
		return nil, err
	}
	return &Client{api: client, at: e}, nil
}

// hostPort returns the address in the form that net/http dials.
func (e endpoint) hostPort() (string, error) {
	u, err := url.Parse(e.addr)
	if err != nil {
		return "", fmt.Errorf("parsing Vault's address: %w", err)
	}
	return net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "443")), nil
}

// dial connects to address (host:port) and verifies Vault's certificate.
func (e endpoint) dial(ctx context.Context, address string) (*tls.Conn, error) {
	d := &net.Dialer{Timeout: pollTimeout, KeepAlive: 15 * time.Second}
	raw, err := d.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	conn, err := e.handshake(ctx, raw)
	if err != nil {
		raw.Close()
		return nil, err
	}
	return conn, nil
}

func (e endpoint) handshake(ctx context.Context, raw net.Conn) (*tls.Conn, error) {
	pem, err := os.ReadFile(e.caFile)
	if err != nil {
		return nil, fmt.Errorf("reading Vault's CA: %w", err)
	}
	config, err := podtls.Trust(pem, e.serverName)
	if err != nil {
		return nil, fmt.Errorf("no certificate in Vault's CA file %s", e.caFile)
	}
	conn := tls.Client(raw, config)
	if err := conn.HandshakeContext(ctx); err != nil {
		return nil, fmt.Errorf("TLS handshake with Vault as %q, verified against %s: %w", e.serverName, e.caFile, err)
	}
	return conn, nil
}

// Certificate returns Vault's current certificate, using a new connection. An untrusted or expired one is an error.
func (c *Client) Certificate(ctx context.Context) (*x509.Certificate, error) {
	own, err := c.at.hostPort()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	conn, err := c.at.dial(ctx, own)
	if err != nil {
		return nil, fmt.Errorf("reading Vault's certificate: %w", err)
	}
	defer conn.Close()
	return conn.ConnectionState().PeerCertificates[0], nil
}

// ownPod rejects addresses that are outside the pod or not HTTPS.
func ownPod(addr string) error {
	u, err := url.Parse(addr)
	if err != nil {
		return fmt.Errorf("vault address %q is not a valid URL, set --vault-addr to https://127.0.0.1:8200: %w", addr, err)
	}
	if u.Scheme != "https" {
		return fmt.Errorf("vault address %q is not https: unseal keys are sent only over TLS; set --vault-addr to https://127.0.0.1:8200", addr)
	}
	if ip := net.ParseIP(u.Hostname()); u.Hostname() != "localhost" && (ip == nil || !ip.IsLoopback()) {
		return fmt.Errorf("vault address %q is outside this pod: unseal keys are sent only to the Vault in the sidecar's own pod; set --vault-addr to https://127.0.0.1:8200", addr)
	}
	return nil
}

// As returns a Vault API client that uses token.
func (c *Client) As(token []byte) (*api.Client, error) {
	clone, err := c.api.Clone()
	if err != nil {
		return nil, fmt.Errorf("copying the Vault client: %w", err)
	}
	clone.SetClientTimeout(callTimeout)
	clone.SetToken(string(token))
	return clone, nil
}

// Denied reports whether err is a 403 from Vault: the token is invalid or lacks permission.
func Denied(err error) bool { return vaultclient.HasStatus(err, http.StatusForbidden) }

// Invalid reports whether err is a 400 from Vault.
func Invalid(err error) bool { return vaultclient.HasStatus(err, http.StatusBadRequest) }

// refusals are Vault's error messages for a malformed unseal key.
var refusals = []string{"must be a valid hex or base64 string", "key is shorter than minimum", "key is longer than maximum"}

// NoShare reports whether Vault rejected the submitted key as malformed, regardless of earlier keys.
func NoShare(err error) bool {
	return Invalid(err) && slices.ContainsFunc(refusals, func(text string) bool { return strings.Contains(err.Error(), text) })
}
