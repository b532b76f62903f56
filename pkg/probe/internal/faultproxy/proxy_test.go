package faultproxy

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
)

// start returns a proxy for an upstream, and a transport that trusts both.
func start(t *testing.T, upstream string, upstreamCA []byte) (*Proxy, *http.Transport) {
	g := NewWithT(t)
	ca, err := issuer.NewCA("proxy", time.Hour)
	g.Expect(err).NotTo(HaveOccurred())
	pair, err := ca.Server("proxy", []string{"127.0.0.1"}, time.Hour)
	g.Expect(err).NotTo(HaveOccurred())
	p, err := Start(Config{Listen: "127.0.0.1:0", Upstream: upstream, Cert: pair.Cert, Key: pair.Key})
	g.Expect(err).NotTo(HaveOccurred())
	t.Cleanup(p.Close)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(upstreamCA)
	roots.AppendCertsFromPEM(pair.CA)
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: true}
	t.Cleanup(transport.CloseIdleConnections)
	return p, transport
}

func TestResponsesAreThoseOfVault(t *testing.T) {
	t.Parallel()
	g, vault := NewWithT(t), testvault.Start(t)
	ca, err := os.ReadFile(vault.CAFile)
	g.Expect(err).NotTo(HaveOccurred())
	p, transport := start(t, strings.TrimPrefix(vault.Address, "https://"), ca)
	proxied, err := api.NewClient(&api.Config{Address: "https://" + p.address, HttpClient: &http.Client{Transport: transport}})
	g.Expect(err).NotTo(HaveOccurred())
	root := vault.Root()
	root.SetMaxRetries(0)
	proxied.SetToken(root.Token())
	set := func(mode Mode) {
		g.Expect(p.Set(mode)).Error().NotTo(HaveOccurred())
		transport.CloseIdleConnections()
	}
	failure := func(c *api.Client, path string) api.ResponseError {
		_, err := c.Logical().Write(path, map[string]any{"role": "app"})
		response, ok := errors.AsType[*api.ResponseError](err)
		if !ok {
			return api.ResponseError{}
		}
		return api.ResponseError{StatusCode: response.StatusCode, Errors: response.Errors}
	}
	const login, renew = "auth/approle/login", "auth/token/renew-self"
	g.Expect(proxied.Sys().EnableAuthWithOptions("approle", &api.EnableAuthOptions{Type: "approle"})).To(Succeed())

	quota := map[string]any{"path": "auth/approle/", "rate": 1, "interval": "1h"}
	g.Expect(root.Logical().Write("sys/quotas/rate-limit/logins", quota)).Error().NotTo(HaveOccurred())
	failure(root, login) // uses up the quota
	set(RateLimited)
	g.Expect(failure(proxied, login)).To(Equal(failure(root, login)))
	g.Expect(failure(proxied, renew).StatusCode).To(Equal(http.StatusTooManyRequests))
	g.Expect(proxied.Sys().Health()).To(HaveField("Sealed", false))

	set(LoginsLimited)
	g.Expect(failure(proxied, login)).To(Equal(failure(root, login)))
	g.Expect(failure(proxied, renew).StatusCode).To(Equal(http.StatusForbidden))

	set(Forward)
	g.Expect(proxied.Sys().Seal()).To(Succeed())
	set(Sealed)
	g.Expect(failure(proxied, login)).To(Equal(failure(root, login)))
	g.Expect(proxied.Sys().Health()).To(HaveField("Sealed", true))
	g.Expect(proxied.Sys().SealStatus()).To(HaveField("Sealed", true))
	g.Expect(p.Set(Forward)).To(And(HaveField("Requests", 8), HaveField("Logins", 3), HaveField("Renewals", 2)))
}

func TestOpenConnectionsGetTheFault(t *testing.T) {
	g := NewWithT(t)
	vault := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer vault.Close()
	p, err := Start(Config{Listen: "127.0.0.1:0", Upstream: vault.Listener.Addr().String()})
	g.Expect(err).NotTo(HaveOccurred())
	defer p.Close()
	client, url := &http.Client{Transport: &http.Transport{}}, "http://"+p.address+"/v1/kv/data/price"
	status := func() (int, error) {
		response, err := client.Get(url)
		if err != nil {
			return 0, err
		}
		defer response.Body.Close()
		_, err = io.Copy(io.Discard, response.Body)
		return response.StatusCode, err
	}
	g.Expect(status()).To(Equal(http.StatusOK))
	g.Expect(p.Set(Sealed)).To(Equal(Counts{Connections: 1, Segments: 1}))
	g.Eventually(status, time.Minute).Should(Equal(http.StatusServiceUnavailable))
	g.Expect(p.Set(Forward)).Error().NotTo(HaveOccurred())
	g.Eventually(status, time.Minute).Should(Equal(http.StatusOK))
	_, err = p.Set("slow")
	g.Expect(err).To(MatchError(`unknown mode "slow"`))
}

func TestRefusedConnectionsAreCounted(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the proxy runs only on Linux")
	}
	g := NewWithT(t)
	p, _ := start(t, "127.0.0.1:1", nil)
	g.Expect(p.Set(Refuse)).Error().NotTo(HaveOccurred())
	for range 5 {
		g.Expect(net.Dial("tcp", p.address)).Error().To(MatchError(syscall.ECONNREFUSED))
	}
	// Outside a pod, the counter includes the resets of other processes.
	g.Expect(p.Set(Refuse)).To(HaveField("Refused", BeNumerically(">=", 5)))
	g.Expect(p.Set(Sealed)).Error().NotTo(HaveOccurred())
	conn, err := net.Dial("tcp", p.address)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(conn.Close()).To(Succeed())
}

func TestUntrustedCertificateIsCounted(t *testing.T) {
	g := NewWithT(t)
	p, _ := start(t, "127.0.0.1:1", nil)
	g.Expect(p.Set(Sealed)).Error().NotTo(HaveOccurred())
	g.Expect(tls.Dial("tcp", p.address, &tls.Config{RootCAs: x509.NewCertPool()})).Error().To(HaveOccurred())
	g.Eventually(p.Set, time.Minute).WithArguments(Sealed).Should(Equal(Counts{Connections: 1, FailedHandshakes: 1}))
}

func TestDialIsRepeatedOnlyAfterATimeout(t *testing.T) {
	var dials atomic.Int64
	p := &Proxy{dial: func(context.Context) (net.Conn, error) {
		if dials.Add(1) < 3 {
			return nil, os.ErrDeadlineExceeded
		}
		return nil, errors.New("connection refused")
	}}
	g := NewWithT(t)
	g.Expect(p.forward(t.Context(), nil)).To(MatchError("connection refused"))
	g.Expect(dials.Load()).To(BeEquivalentTo(3))
}
