package quorum

import (
	"encoding/pem"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/kube"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestEvidenceAboutAVolume(t *testing.T) {
	const (
		status, pod     = "/v1/sys/init", "pods/vault-1"
		claim, ownClaim = "persistentvolumeclaims/data-vault-1", "persistentvolumeclaims/data-vault-0"
		bound, pending  = `{"spec":{"volumeName":"pv"},"status":{"phase":"Bound"}}`, `{"status":{"phase":"Pending"}}`
	)
	type responses = map[string]string // a body or a status code, by path
	for name, c := range map[string]struct {
		responses responses
		want      Volume
	}{
		"empty":                     {responses{status: `{"initialized":false}`, claim: bound}, Replaced},
		"with data, without a PVC":  {responses{status: `{"initialized":true}`}, InUse},
		"an unexpected response":    {responses{status: `{}`}, InUse},
		"partitioned":               {responses{claim: bound, pod: `{"status":{"podIP":"10.0.0.1"}}`}, Unknown},
		"scaled down":               {responses{claim: bound}, Unknown},
		"PVC and pod deleted":       {responses{}, Deleted},
		"new PVC, unscheduled":      {responses{claim: pending, pod: `{}`}, Deleted},
		"new PVC for an old volume": {responses{claim: `{"spec":{"volumeName":"pv"},"status":{"phase":"Pending"}}`}, Unknown},
		"running without a PVC":     {responses{pod: `{"status":{"podIP":"10.0.0.1"}}`}, Unknown},
		"PVCs with other names":     {responses{ownClaim: "404"}, Unknown},
		"no permission":             {responses{claim: "403"}, Unknown},
		"the pod cannot be read":    {responses{pod: "503"}, Unknown},
	} {
		t.Run(name, func(t *testing.T) {
			all := responses{status: "502", pod: "404", claim: "404", ownClaim: bound}
			maps.Copy(all, c.responses)
			got := observerOf(t, all).peer(t.Context(), "vault-1")
			if got.Volume != c.want {
				t.Errorf("got %+v, want volume %d", got, c.want)
			}
		})
	}
}

func TestVaultGetsTimeToElectItselfAfterEachUnsealing(t *testing.T) {
	const leader, standby = "/v1/sys/leader", `{"is_self":false}`
	responses := map[string]string{leader: standby, "/v1/sys/init": `{"initialized":false}`}
	g, o := NewWithT(t), observerOf(t, responses)
	o.Vault, o.Control = o.Peers["vault-1"], control.Dir(t.TempDir())
	decide := func() error { return Decide(o.observe(t.Context()), []string{"vault-1"}) }

	g.Expect(decide()).To(MatchError(errElecting))
	o.standbySince = o.standbySince.Add(-electionTime)
	g.Expect(decide()).To(Succeed())
	responses[leader] = "503"
	g.Expect(decide()).To(MatchError(ErrSurvivor))
	responses[leader] = standby
	g.Expect(decide()).To(MatchError(errElecting))
}

// observerOf returns an observer for which one server is both the peer and the API server.
func observerOf(t *testing.T, responses map[string]string) *Observer {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		response := responses[strings.TrimPrefix(r.URL.Path, "/api/v1/namespaces/vault/")]
		code, err := strconv.Atoi(response)
		if err == nil {
			w.WriteHeader(code)
		}
		_, _ = io.WriteString(w, response)
	}))
	t.Cleanup(server.Close)
	dir := t.TempDir()
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	ca := testutil.WriteFile(t, filepath.Join(dir, "ca.crt"), string(certificate))
	testutil.WriteFile(t, filepath.Join(dir, "namespace"), "vault")
	host, port, err := net.SplitHostPort(server.Listener.Addr().String())
	testutil.Must(t, err)
	client, err := kube.New(kube.Config{TokenFile: testutil.WriteFile(t, filepath.Join(dir, "token"), "t"), Host: host, Port: port})
	testutil.Must(t, err)
	peer, err := vault.NewPeer(server.URL, ca)
	testutil.Must(t, err)
	return &Observer{Pod: "vault-0", Peers: map[string]*vault.Client{"vault-1": peer}, Kube: client}
}
