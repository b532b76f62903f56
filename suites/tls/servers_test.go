package tls

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

const publicHost = "vault.example.org"

// certified returns a certificate for names, issued by a new CA.
func certified(t *testing.T, lifetime time.Duration, names ...string) (tls.Certificate, issuer.Keypair) {
	t.Helper()
	ca, err := issuer.NewCA("test", 10*365*24*time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	pair, err := ca.Server("test", names, lifetime)
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := tls.X509KeyPair(pair.Cert, pair.Key)
	if err != nil {
		t.Fatal(err)
	}
	return certificate, pair
}

func to(address string) dial {
	return func(ctx context.Context) (net.Conn, error) { return (&net.Dialer{}).DialContext(ctx, "tcp", address) }
}

// serving starts a TLS server with the given handler.
func serving(t *testing.T, response http.HandlerFunc, names ...string) (dial, *httptest.Server) {
	t.Helper()
	certificate, _ := certified(t, time.Hour, names...)
	server := httptest.NewUnstartedServer(response)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{certificate}}
	server.Config.ErrorLog = quiet()
	server.StartTLS()
	t.Cleanup(server.Close)
	return to(server.Listener.Addr().String()), server
}

// fakeVault starts a TLS server that responds like Vault.
func fakeVault(t *testing.T, names ...string) (dial, *httptest.Server) {
	t.Helper()
	return serving(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-Vault-Hostname", "vault-0")
		w.Header().Set("Strict-Transport-Security", "max-age=31536000; includeSubDomains")
		_, _ = io.WriteString(w, `{"initialized":true,"sealed":false}`)
	}, names...)
}

// passthrough starts a proxy that forwards connections whose handshake names the host, and closes the others.
func passthrough(t *testing.T, host string, vault dial) dial {
	t.Helper()
	return to(testutil.Serve(t, func(conn net.Conn) {
		hello := make([]byte, 4096)
		n, err := conn.Read(hello)
		if err != nil || host != "" && !strings.Contains(string(hello[:n]), "\x00"+string(byte(len(host)))+host) {
			return
		}
		back, err := vault(context.Background())
		if err != nil {
			return
		}
		defer back.Close()
		_, _ = back.Write(hello[:n])
		go func() { _, _ = io.Copy(back, conn) }()
		_, _ = io.Copy(conn, back)
	}))
}

// terminating starts a proxy that terminates TLS with its own certificate and re-encrypts requests to Vault.
func terminating(t *testing.T, certificate tls.Certificate, vault *httptest.Server) dial {
	t.Helper()
	target, err := url.Parse(vault.URL)
	if err != nil {
		t.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.Transport = vault.Client().Transport.(*http.Transport).Clone()
	proxy.Transport.(*http.Transport).TLSClientConfig = unverified("")
	server := httptest.NewUnstartedServer(proxy)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{certificate}}
	server.Config.ErrorLog = quiet()
	server.StartTLS()
	t.Cleanup(server.Close)
	return to(server.Listener.Addr().String())
}

func routeThrough(secure dial) (ingress.Route, ingress.Entry) {
	e := ingress.Entry{Name: "proxy", DialTLS: secure}
	return ingress.Route{Object: "Ingress web/vault", Namespace: "web", Host: publicHost, Passthrough: true, Entries: []ingress.Entry{e}}, e
}

func shownBy(t *testing.T, at dial, name string) *x509.Certificate {
	t.Helper()
	leaf, err := leafOf(t.Context(), at, name)
	if err != nil {
		t.Fatal(err)
	}
	return leaf
}
