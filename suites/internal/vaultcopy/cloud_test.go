package vaultcopy

import (
	"context"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/fixtures/secretmanager/secretmanagertest"
	"github.com/vaultproof/vaultproof/pkg/base/egress"
	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/testkit/testnet"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/cloudlogin/cloudlogintest"
)

const (
	// cloudSecret is the only credential that the cloud accepts.
	cloudSecret  = cloudlogintest.PodToken
	azureKeyHost = "unseal.vault.azure.net"
	// otherAPI shares the address of the key service, as the APIs of a cloud do.
	otherAPI = "iam.cloud.test"
)

// cloud serves Cloud KMS, Key Vault and their token sources on loopback. Its proxies connect every host name to
// these servers, so no name is resolved. It requires a test in testnet.Isolated.
type cloud struct {
	server *httptest.Server
	caFile string
	kms    *secretmanagertest.Harness
	// token is the access token that the cloud issues.
	token string
	// accountKey is set if Vault has a service account key.
	accountKey *rsa.PublicKey
	// metadata is given to Vault as the address of Azure's metadata service, and must get no request.
	metadata *httptest.Server

	mu      sync.Mutex
	reached map[string]bool // by host
}

func startCloud(t *testing.T) *cloud {
	t.Helper()
	testnet.RequireIsolation(t)
	ca, err := issuer.NewCA("cloud", time.Hour)
	must(t, err)
	pair, err := ca.Server("cloud", []string{googleKeyHost, googleTokenHost, azureKeyHost, azureLoginHosts[0], otherAPI}, time.Hour)
	must(t, err)
	certificate, err := tls.X509KeyPair(pair.Cert, pair.Key)
	must(t, err)
	c := &cloud{caFile: filepath.Join(t.TempDir(), "ca.crt"), reached: map[string]bool{}}
	c.kms = secretmanagertest.Start(t)
	c.kms.GrantSeal("vault", "vault")
	c.token = c.kms.Token("vault", "vault")
	must(t, os.WriteFile(c.caFile, slices.Concat(ca.PEM(), c.kms.CAPEM), 0o600))
	c.server = httptest.NewUnstartedServer(c)
	c.server.EnableHTTP2, c.server.TLS = true, &tls.Config{Certificates: []tls.Certificate{certificate}, NextProtos: []string{"h2", "http/1.1"}}
	c.server.StartTLS()
	c.metadata = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t.Errorf("Vault requested %s from the metadata service", r.URL.Path)
		http.NotFound(w, r)
	}))
	t.Cleanup(func() { c.server.Close(); c.metadata.Close() })
	return c
}

// through starts a proxy for the hosts, and returns the variables of a Vault that uses it.
func (c *cloud) through(t *testing.T, hosts ...string) []string {
	return c.startProxy(t, &sealAccess{}, hosts)
}

// startProxy is like through, and also connects a to the proxy.
func (c *cloud) startProxy(t *testing.T, a *sealAccess, hosts []string) []string {
	tokens := &egress.Metadata{}
	proxy := httptest.NewServer(egress.Proxy{Hosts: hosts, Log: slog.New(slog.NewTextHandler(t.Output(), nil)), Dial: c.dial, Metadata: tokens})
	t.Cleanup(proxy.Close)
	control := httptest.NewServer(http.HandlerFunc(tokens.Receive))
	t.Cleanup(control.Close)
	a.proxy = proxy.URL
	a.publish = func(ctx context.Context, token egress.Token) error {
		return token.Publish(ctx, func(context.Context) (net.Conn, error) { return net.Dial("tcp", control.Listener.Addr().String()) })
	}
	env := []string{"SSL_CERT_FILE=" + c.caFile, "IDENTITY_ENDPOINT=" + c.metadata.URL, "IDENTITY_HEADER=test"}
	for _, variable := range proxyVariables(proxy.URL) {
		env = append(env, variable.Name+"="+variable.Value)
	}
	return env
}

func (c *cloud) dial(ctx context.Context, address string) (net.Conn, error) {
	host := strings.TrimSuffix(address, ":443")
	c.mu.Lock()
	c.reached[host] = true
	c.mu.Unlock()
	server := c.server.Listener.Addr().String()
	if host == googleKeyHost && c.accountKey == nil {
		server = c.kms.Endpoint
	}
	return new(net.Dialer).DialContext(ctx, "tcp", server)
}

// takeReached returns the hosts that got a connection since the last call.
func (c *cloud) takeReached() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer clear(c.reached)
	return slices.Sorted(maps.Keys(c.reached))
}

func (c *cloud) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	host := strings.TrimSuffix(r.Host, ":443")
	w.Header().Set("Content-Type", "application/json")
	bearer := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
	tenant := "https://" + azureLoginHosts[0] + "/tenant"
	switch {
	case host == googleKeyHost:
		c.serveAccountKey(w, r, bearer)
	case host == azureKeyHost && bearer == c.token:
		serveKeyVault(w, r)
	case host == azureKeyHost:
		w.Header().Set("WWW-Authenticate", fmt.Sprintf(`Bearer authorization=%q, resource="https://vault.azure.net"`, tenant))
		w.WriteHeader(http.StatusUnauthorized)
	case strings.HasSuffix(r.URL.Path, "/discovery/instance"):
		_, _ = fmt.Fprintf(w, `{"tenant_discovery_endpoint": "%s/v2.0/.well-known/openid-configuration", "metadata": []}`, tenant)
	case strings.HasSuffix(r.URL.Path, "/openid-configuration") && host != otherAPI:
		_, _ = fmt.Fprintf(w, `{"issuer": "%[1]s/v2.0", "authorization_endpoint": "%[1]s/oauth2/v2.0/authorize", "token_endpoint": "%[1]s/oauth2/v2.0/token"}`, tenant)
	case strings.HasSuffix(r.URL.Path, "/token") && slices.Contains([]string{r.FormValue("refresh_token"), r.FormValue("client_secret"), r.FormValue("client_assertion")}, cloudSecret):
		_, _ = fmt.Fprintf(w, `{"access_token": %q, "token_type": "Bearer", "expires_in": 3600}`, c.token)
	default:
		http.Error(w, `{"error": "invalid_request"}`, http.StatusBadRequest)
	}
}

// serveAccountKey verifies the JWT that a service account key signs, which the KMS server does not accept, and
// forwards the call with an access token.
func (c *cloud) serveAccountKey(w http.ResponseWriter, r *http.Request, bearer string) {
	signed, err := jose.ParseSignedCompact(bearer, []jose.SignatureAlgorithm{jose.RS256})
	if err == nil {
		_, err = signed.Verify(c.accountKey)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusUnauthorized)
		return
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(c.kms.CAPEM)
	transport := &http.Transport{ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{RootCAs: roots}}
	defer transport.CloseIdleConnections()
	proxy := httputil.ReverseProxy{Transport: transport, Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(&url.URL{Scheme: "https", Host: c.kms.Endpoint})
		r.Out.Header.Set("Authorization", "Bearer "+c.token)
	}}
	proxy.ServeHTTP(w, r)
}

// callAPI makes an auth method fetch a URL, as a secrets engine would call its API.
func callAPI(client *api.Client, host string) error {
	_, err := client.Logical().Write("auth/jwt/config", map[string]any{"oidc_discovery_url": "https://" + host})
	return err
}

// serveKeyVault gets a key, and wraps and unwraps with it.
func serveKeyVault(w http.ResponseWriter, r *http.Request) {
	const id = "https://" + azureKeyHost + "/keys/key/1"
	if r.Method == http.MethodGet {
		_, _ = fmt.Fprintf(w, `{"key": {"kid": %q, "kty": "RSA"}}`, id)
		return
	}
	var request struct{ Value string }
	_ = json.NewDecoder(r.Body).Decode(&request)
	// Swapping the first groups of base64 keeps the encoding valid, and is its own inverse.
	if v := request.Value; len(v) >= 8 {
		_, _ = fmt.Fprintf(w, `{"kid": %q, "value": %q}`, id, v[4:8]+v[:4]+v[8:])
		return
	}
	w.WriteHeader(http.StatusBadRequest)
}
