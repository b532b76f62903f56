package stack

import (
	"errors"
	"net/http"
	"net/http/httptrace"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/onsi/gomega"
)

// A client with the default transport keeps one HTTP/2 connection, and reaches another pod only if Vault closes it.
func TestVaultClosesConnectionsWhenItCannotServe(t *testing.T) {
	t.Parallel()
	p := startPodVault(t)
	if !p.awaitServedAny(time.Minute) {
		t.Fatal("Vault does not listen")
	}
	config := api.DefaultConfig()
	config.Address, config.MaxRetries = "https://"+p.address, 0
	err := config.ConfigureTLS(&api.TLSConfig{CACertBytes: p.ca.PEM()})
	client, clientErr := api.NewClient(config)
	if err := errors.Join(err, clientErr); err != nil {
		t.Fatal(err)
	}
	expect := func(path string, status int, wantReconnect bool) {
		t.Helper()
		connections := map[string]bool{}
		ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{
			GotConn: func(info httptrace.GotConnInfo) { connections[info.Conn.LocalAddr().String()] = true },
		})
		for range 10 {
			response, err := client.Logical().ReadRawWithDataWithContext(ctx, path, map[string][]string{"activecode": {"500"}})
			if response == nil {
				t.Fatal(err)
			}
			_ = response.Body.Close()
			if response.StatusCode != status || response.ProtoMajor != 2 || response.Header.Get("Strict-Transport-Security") == "" {
				t.Fatalf("%s: %s %s with %v; want HTTP/2 %d with HSTS", path, response.Proto, response.Status, response.Header, status)
			}
		}
		if reconnected := len(connections) > 1; reconnected != wantReconnect {
			t.Errorf("status %d: the client reconnected: %t, want %t", status, reconnected, wantReconnect)
		}
	}
	client.SetToken(p.open())
	expect("sys/mounts", http.StatusOK, false)
	expect("missing/secret", http.StatusNotFound, false)
	expect("sys/health", http.StatusInternalServerError, true)

	// The supervisor follows the role that the sidecar records.
	for _, active := range []bool{true, false, true} {
		_, err := p.Control().SetRole(active)
		gomega.NewWithT(t).Expect(err).NotTo(gomega.HaveOccurred())
		gomega.NewWithT(t).Eventually(p.closesConnections, time.Minute, 50*time.Millisecond).Should(gomega.Equal(!active))
		expect("sys/mounts", http.StatusOK, !active)
	}

	if err := client.Sys().Seal(); err != nil {
		t.Fatal(err)
	}
	expect("sys/mounts", http.StatusServiceUnavailable, true)
}

// closesConnections reports whether Vault closes an HTTP/1.1 connection after a successful response.
func (p *podVault) closesConnections() (bool, error) {
	transport := &http.Transport{TLSClientConfig: p.trust()}
	defer transport.CloseIdleConnections()
	response, err := (&http.Client{Transport: transport}).Get("https://" + p.address + "/v1/sys/seal-status")
	if err != nil {
		return false, err
	}
	return response.Close, response.Body.Close()
}
