package rehearse

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/vaultproof/vaultproof/pkg/issuer"
	"github.com/vaultproof/vaultproof/pkg/probe/egress"
)

const (
	// cloudSecret is the only credential that the cloud accepts, and cloudToken the access token that it issues.
	cloudSecret, cloudToken = "the-secret", "the-access-token"
	azureKeyHost            = "unseal.vault.azure.net"
	// otherAPI shares the address of the key service, as the APIs of a cloud do.
	otherAPI = "iam.cloud.test"
)

// cloud serves Cloud KMS, Key Vault and their token sources on one loopback address. Its proxies connect every host
// name to that address, so no name is resolved and nothing leaves this machine.
type cloud struct {
	server *httptest.Server
	caFile string
	// metadata is given to Vault as the address of the metadata services, and must get no request.
	metadata *httptest.Server

	mu      sync.Mutex
	reached map[string]bool // by host
}

func startCloud(t *testing.T) *cloud {
	t.Helper()
	ca, err := issuer.NewCA("cloud", time.Hour)
	must(t, err)
	pair, err := ca.Server("cloud", []string{googleKeyHost, googleTokenHost, azureKeyHost, azureLoginHosts[0], otherAPI}, time.Hour)
	must(t, err)
	certificate, err := tls.X509KeyPair(pair.Cert, pair.Key)
	must(t, err)
	c := &cloud{caFile: filepath.Join(t.TempDir(), "ca.crt"), reached: map[string]bool{}}
	must(t, os.WriteFile(c.caFile, ca.PEM(), 0o600))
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
	proxy := httptest.NewServer(egress.Proxy{
		Hosts: hosts, Log: slog.New(slog.NewTextHandler(t.Output(), nil)),
		Dial: func(ctx context.Context, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", c.server.Listener.Addr().String())
		},
	})
	t.Cleanup(proxy.Close)
	env := []string{
		"SSL_CERT_FILE=" + c.caFile, "GCE_METADATA_HOST=" + c.metadata.Listener.Addr().String(),
		"IDENTITY_ENDPOINT=" + c.metadata.URL, "IDENTITY_HEADER=test",
	}
	for _, variable := range proxyVariables(proxy.URL) {
		env = append(env, variable.Name+"="+variable.Value)
	}
	return env
}

// takeReached returns the hosts that got a request since the last call.
func (c *cloud) takeReached() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer clear(c.reached)
	return slices.Sorted(maps.Keys(c.reached))
}

func (c *cloud) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	host := strings.TrimSuffix(r.Host, ":443")
	c.mu.Lock()
	c.reached[host] = true
	c.mu.Unlock()
	w.Header().Set("Content-Type", "application/json")
	bearer := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
	tenant := "https://" + azureLoginHosts[0] + "/tenant"
	switch {
	case host == googleKeyHost && (bearer == cloudToken || strings.Count(bearer, ".") == 2): // a key signs its own JWT
		serveCloudKMS(w, r)
	case host == azureKeyHost && bearer == cloudToken:
		serveKeyVault(w, r)
	case host == azureKeyHost:
		w.Header().Set("WWW-Authenticate", fmt.Sprintf(`Bearer authorization=%q, resource="https://vault.azure.net"`, tenant))
		w.WriteHeader(http.StatusUnauthorized)
	case strings.HasSuffix(r.URL.Path, "/discovery/instance"):
		_, _ = fmt.Fprintf(w, `{"tenant_discovery_endpoint": "%s/v2.0/.well-known/openid-configuration", "metadata": []}`, tenant)
	case strings.HasSuffix(r.URL.Path, "/openid-configuration") && host != otherAPI:
		_, _ = fmt.Fprintf(w, `{"issuer": "%[1]s/v2.0", "authorization_endpoint": "%[1]s/oauth2/v2.0/authorize", "token_endpoint": "%[1]s/oauth2/v2.0/token"}`, tenant)
	case strings.HasSuffix(r.URL.Path, "/token") && slices.Contains([]string{r.FormValue("refresh_token"), r.FormValue("client_secret"), r.FormValue("client_assertion")}, cloudSecret):
		_, _ = fmt.Fprintf(w, `{"access_token": %q, "token_type": "Bearer", "expires_in": 3600}`, cloudToken)
	default:
		http.Error(w, `{"error": "invalid_request"}`, http.StatusBadRequest)
	}
}

// reversed is the cipher of both key services.
func reversed(data []byte) []byte {
	slices.Reverse(data)
	return data
}

// serveCloudKMS implements the four gRPC methods that the seal calls. All their fields are strings, bytes or messages.
func serveCloudKMS(w http.ResponseWriter, r *http.Request) {
	const frameHeader = 5
	body, _ := io.ReadAll(r.Body)
	request := map[protowire.Number][]byte{}
	for rest := body[min(len(body), frameHeader):]; len(rest) > 0; {
		number, _, n := protowire.ConsumeField(rest)
		if n < 0 {
			break
		}
		request[number], _ = protowire.ConsumeBytes(rest[protowire.SizeTag(number):n])
		rest = rest[n:]
	}
	field := func(number protowire.Number, value []byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), value)
	}
	version := field(1, []byte(string(request[1])+"/cryptoKeyVersions/1"))
	var response []byte
	switch path.Base(r.URL.Path) {
	case "GetCryptoKey":
		response = slices.Concat(field(1, request[1]), field(2, version))
	case "TestIamPermissions":
		response = field(1, []byte("cloudkms.cryptoKeyVersions.useToEncrypt"))
	case "Encrypt":
		response = slices.Concat(version, field(2, reversed(request[2])))
	case "Decrypt":
		response = field(1, reversed(request[2]))
	}
	w.Header().Set("Content-Type", "application/grpc")
	w.Header().Set("Trailer", "Grpc-Status")
	_, _ = w.Write(append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(response))), response...))
	w.Header().Set("Grpc-Status", "0")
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
