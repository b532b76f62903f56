package kube

import (
	"encoding/pem"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestConnectNoticesWhatAnOpenConnectionHides(t *testing.T) {
	g, dir := NewWithT(t), t.TempDir()
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	testutil.WriteFile(t, filepath.Join(dir, "ca.crt"), string(ca))
	testutil.WriteFile(t, filepath.Join(dir, "namespace"), "vault")
	host, port, err := net.SplitHostPort(server.Listener.Addr().String())
	g.Expect(err).NotTo(HaveOccurred())
	client, err := New(Config{TokenFile: testutil.WriteFile(t, filepath.Join(dir, "token"), "t"), Host: host, Port: port})
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(client.Connect(t.Context())).To(Succeed())
	g.Expect(client.Pod(t.Context(), "vault-0")).Error().To(MatchError(ErrNotFound))

	g.Expect(server.Listener.Close()).To(Succeed())
	g.Expect(client.Pod(t.Context(), "vault-0")).Error().To(MatchError(ErrNotFound))
	g.Expect(client.Connect(t.Context())).To(MatchError(ErrUnavailable))
}
