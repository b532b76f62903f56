package degraded

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/internal/catchup"
	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/status"
	"github.com/vaultproof/vaultproof/bootstrap/supervisortest"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// serve starts a TLS server, and returns a client for it.
func serve(t *testing.T, handler http.HandlerFunc) (*vault.Client, *httptest.Server) {
	t.Helper()
	server := httptest.NewTLSServer(handler)
	t.Cleanup(server.Close)
	ca := filepath.Join(t.TempDir(), "ca.crt")
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	NewWithT(t).Expect(os.WriteFile(ca, certificate, 0o600)).To(Succeed())
	client, err := vault.NewPeer(server.URL, ca)
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	return client, server
}

// store has every secret, unless err is set.
type store struct {
	keys.Store
	err error
}

func (s store) Read(_ context.Context, id string) (custody.Secret, error) {
	return custody.Secret{Payload: []byte(id), Version: "1"}, s.err
}

// rig is the watcher of vault-0, with a fake Vault and a fake supervisor.
type rig struct {
	*Watcher
	requests net.Listener
	// servers are Raft's node IDs. The prefix "-" marks a non-voter.
	servers   []string
	renew     http.HandlerFunc
	role      http.HandlerFunc // nil for a sealed Vault
	stepDowns atomic.Int32
	stalled   atomic.Bool
}

func newRig(t *testing.T) *rig {
	t.Helper()
	r := &rig{servers: []string{"vault-2", "vault-0", "vault-1"}}
	local, _ := serve(t, r.serveVault)
	r.Watcher = &Watcher{
		Pod: "vault-0", Vault: local, Peers: map[string]*vault.Client{"vault-1": local, "vault-2": local},
		Control: supervisortest.ControlDir(t), Ring: &keys.Ring{Store: store{}, Prefix: "vault"},
		CanUnseal: func(context.Context) error { return nil }, TakesSnapshot: func() bool { return false },
		MayMove: func() error { return nil }, Gate: &catchup.Gate{}, Sidecars: map[string]*vault.Client{},
		Board: status.NewBoard("vault-0"), Log: slog.New(slog.DiscardHandler),
	}
	var err error
	r.requests, err = net.Listen("unix", filepath.Join(string(r.Control), "socket"))
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	t.Cleanup(func() { _ = r.requests.Close() })
	return r
}

func (r *rig) serveVault(out http.ResponseWriter, request *http.Request) {
	if request.URL.Path == "/v1/sys/leader" && r.role != nil {
		r.role(out, request)
		return
	}
	switch request.URL.Path {
	case "/v1/sys/storage/raft/configuration":
		if r.stalled.Load() {
			neverRespond(out, request)
			return
		}
		var servers []map[string]any
		for _, server := range r.servers {
			id, nonVoter := strings.CutPrefix(server, "-")
			servers = append(servers, map[string]any{"node_id": id, "voter": !nonVoter})
		}
		_ = json.NewEncoder(out).Encode(map[string]any{"data": map[string]any{"config": map[string]any{"servers": servers}}})
	case "/v1/sys/step-down":
		r.stepDowns.Add(1)
		out.WriteHeader(http.StatusNoContent)
	case "/v1/auth/token/renew-self":
		r.renew(out, request)
	default:
		out.WriteHeader(http.StatusServiceUnavailable) // as a sealed Vault does
	}
}

// reportWith adds peers whose sidecars always respond with these reports.
func (r *rig) reportWith(t *testing.T, reports ...report) {
	t.Helper()
	for i, fixed := range reports {
		sidecar, _ := serve(t, func(out http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(out).Encode(fixed) })
		r.Sidecars[fmt.Sprint("vault-", i+1)] = sidecar
	}
}

// actions returns what the supervisor was asked to do so far.
func (r *rig) actions(t *testing.T) (all []control.Action) {
	t.Helper()
	g := NewWithT(t)
	g.Expect(r.Control.Reload()).To(Succeed()) // marks the end of the queue
	for {
		conn, err := r.requests.Accept()
		g.Expect(err).NotTo(HaveOccurred())
		var request control.Request
		g.Expect(json.NewDecoder(conn).Decode(&request)).To(Succeed())
		g.Expect(conn.Close()).To(Succeed())
		if request.Action == control.Reload {
			return all
		}
		all = append(all, request.Action)
	}
}
