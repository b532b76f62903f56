package restore

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/storage"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/pkg/base/issuer"
)

// own is the pod in which the restore runs.
const own = "vault-0"

// peers creates fake Vaults in the given states: "data" (sealed), "open", "empty", "late data", "silent" (accepts
// connections but never responds), "stalled" (silent until the late one is queried, then drops connections) or "dead".
//
// Call it outside a synctest bubble, and use the clients inside. The fake clock then stops during each request and runs
// between requests, so a response never races a timeout. A silent Vault would stop that clock forever.
func peers(t *testing.T, states map[string]string) map[string]*vault.Client {
	t.Helper()
	var cert tls.Certificate
	caFile := filepath.Join(t.TempDir(), "ca.crt")
	synctest.Test(t, func(t *testing.T) { // the fake clock starts in 2000, so the certificate is valid on both clocks
		const century = 100 * 365 * 24 * time.Hour
		ca, err := issuer.NewCA("test", century)
		must(t, err)
		pair, err := ca.Server("vault", []string{"127.0.0.1"}, century)
		must(t, err)
		cert, err = tls.X509KeyPair(pair.Cert, pair.Key)
		must(t, err)
		must(t, os.WriteFile(caFile, ca.PEM(), 0o600))
	})
	lateQueried := make(chan struct{})
	release := sync.OnceFunc(func() { close(lateQueried) })
	out := map[string]*vault.Client{}
	for pod, state := range states {
		var requests atomic.Int32
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			if req.URL.Path == "/v1/sys/seal-status" && pod == own {
				_, _ = fmt.Fprintf(w, `{"initialized":true,"sealed":%t}`, state != "open")
				return
			}
			if req.URL.Path != "/v1/sys/storage/raft/join" {
				t.Errorf("%s received a request for %s", pod, req.URL.Path)
			}
			_, _ = io.Copy(io.Discard, req.Body) // else the server does not notice that the client is gone
			switch {
			case state == "silent":
				<-req.Context().Done()
			case state == "stalled":
				<-lateQueried
				panic(http.ErrAbortHandler)
			case state == "late data" && requests.Add(1) <= 6:
				release()
				w.WriteHeader(http.StatusServiceUnavailable)
			case state == "empty":
				w.WriteHeader(http.StatusInternalServerError)
				_, _ = w.Write([]byte(`{"errors":["failed to join raft cluster: failed to get raft challenge"]}`))
			default:
				_, _ = w.Write([]byte(`{"joined":true}`))
			}
		}))
		server.TLS = &tls.Config{Certificates: []tls.Certificate{cert}}
		server.Config.SetKeepAlivesEnabled(false) // an idle connection would stop the fake clock
		server.StartTLS()
		address := server.URL
		if state == "dead" {
			server.Close()
			lis, err := net.Listen("tcp", "127.0.0.1:0") // holds the address for the rest of the test
			must(t, err)
			t.Cleanup(func() { _ = lis.Close() })
			address = "https://" + lis.Addr().String()
			go func() {
				for {
					conn, err := lis.Accept()
					if err != nil {
						return
					}
					_ = conn.Close()
				}
			}()
		} else {
			t.Cleanup(server.CloseClientConnections)
			t.Cleanup(server.Close)
		}
		client, err := vault.NewPeer(address, caFile)
		must(t, err)
		out[pod] = client
	}
	return out
}

// Nothing is restored while another pod has or may have data.
func TestPeers(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		one, two string
		gone     string
		want     error
		named    string // in the error
	}{
		"both are empty":                   {"empty", "empty", "", nil, ""},
		"one is dead, the other has data":  {"dead", "data", "", ErrHasData, "vault-2"},
		"one has data, the other is dead":  {"data", "dead", "", ErrHasData, "vault-1"},
		"one is silent, the other is late": {"stalled", "late data", "", ErrHasData, "vault-2"},
		"one is dead":                      {"dead", "empty", "", ErrSilent, "-gone-pods vault-1 "},
		"both are silent":                  {"silent", "dead", "", ErrSilent, "-gone-pods vault-1,vault-2 "},
		"one of two is known to be gone":   {"dead", "silent", "vault-1", ErrSilent, "-gone-pods vault-1,vault-2 "},
		"the dead one is declared gone":    {"dead", "empty", "vault-1", nil, ""},
		"one that is gone is back":         {"data", "empty", "vault-1", ErrHasData, "vault-1"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := &restore{peers: peers(t, map[string]string{"vault-1": tt.one, "vault-2": tt.two}), peerWait: 5 * time.Second, log: slog.New(slog.DiscardHandler)}
			if tt.gone != "" {
				r.gone = []string{tt.gone}
			}
			var err error
			if tt.one == "silent" || tt.two == "silent" {
				err = r.peersEmpty(t.Context()) // neither pod responds, so nothing races the real clock
			} else {
				synctest.Test(t, func(t *testing.T) { err = r.peersEmpty(t.Context()) })
			}
			if !errors.Is(err, tt.want) || (err != nil && !strings.Contains(err.Error(), tt.named)) {
				t.Errorf("error %v; want %v that names %q", err, tt.want, tt.named)
			}
			if err != nil && strings.Contains(err.Error(), "\n") {
				t.Errorf("more than one line: %v", err)
			}
		})
	}
}

// -discard removes an earlier restore's data, unless the sidecar has unsealed it.
func TestLeftoversOfAnEarlierRestore(t *testing.T) {
	for name, tt := range map[string]struct {
		vault           string
		loaded, discard bool
		message         string
		keeps           bool // what was loaded
	}{
		"was not loaded":               {"data", false, false, "deletes its leftover data", false},
		"is loaded":                    {"data", true, false, "-discard", true},
		"is loaded, and is not wanted": {"data", true, true, "deletes its leftover data", false},
		"is open":                      {"open", true, false, "the sidecar has completed it", true},
		"is open, and was not wanted":  {"open", true, true, "the sidecar has completed it", true},
		"is open with temporary keys":  {"open", false, false, "deletes its leftover data", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir, err := storage.Open(t.TempDir())
			must(t, err)
			must(t, dir.Begin(storage.Fresh{Purpose: storage.Restore, Loaded: tt.loaded, At: time.Now()}))
			r := &restore{vault: peers(t, map[string]string{own: tt.vault})[own], dir: dir, discard: tt.discard}
			synctest.Test(t, func(t *testing.T) { err = r.ownEmpty(t.Context()) })
			if err == nil || !strings.Contains(err.Error(), tt.message) {
				t.Errorf("error %v; want one that contains %q", err, tt.message)
			}
			if mark, _, err := dir.Fresh(); err != nil || mark.Loaded != tt.keeps {
				t.Errorf("what was loaded is kept: %t, error %v; want %t", mark.Loaded, err, tt.keeps)
			}
		})
	}
}
