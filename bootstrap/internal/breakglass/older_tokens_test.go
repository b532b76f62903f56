package breakglass

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
)

// guarded puts a proxy in front of Vault that requires a valid token on sys/generate-root, as Vault 2.0 does.
func (r *rig) guarded() {
	r.t.Helper()
	ca, err := issuer.NewCA("guard", time.Hour)
	must(r.t, err)
	pair, err := ca.Server("vault", []string{"localhost", "127.0.0.1"}, time.Hour)
	must(r.t, err)
	own, err := tls.X509KeyPair(pair.Cert, pair.Key)
	must(r.t, err)
	behind, err := url.Parse(r.real.Address)
	must(r.t, err)
	proxy := httputil.NewSingleHostReverseProxy(behind)
	proxy.Transport = r.real.Client("").CloneConfig().HttpClient.Transport
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		token := req.Header.Get("X-Vault-Token")
		if strings.HasPrefix(req.URL.Path, "/v1/sys/generate-root/") && (token == "" || !r.real.Alive(token)) {
			w.WriteHeader(http.StatusForbidden)
			_, _ = w.Write([]byte(`{"errors":["permission denied"]}`))
			return
		}
		proxy.ServeHTTP(w, req)
	}))
	server.TLS = &tls.Config{Certificates: []tls.Certificate{own}}
	server.StartTLS()
	r.t.Cleanup(server.Close)
	r.env["VAULT_ADDR"], r.env["VAULT_CA"] = server.URL, r.file("guard.crt", ca.PEM())
}

// asCommand is the variable that makes the test binary run the command.
const asCommand = "TEST_BREAK_GLASS"

func TestMain(m *testing.M) {
	if os.Getenv(asCommand) == "" {
		os.Exit(m.Run())
	}
	if err := Main(context.Background(), nil, os.LookupEnv, slog.New(slog.NewJSONHandler(os.Stdout, nil))); err != nil {
		os.Exit(1)
	}
}

// runWithClosedStdout runs the command with no reader on its output, as after kubectl exec disconnects.
func (r *rig) runWithClosedStdout() error {
	read, write, err := os.Pipe()
	must(r.t, err)
	must(r.t, read.Close())
	defer write.Close()
	command := exec.CommandContext(r.t.Context(), os.Args[0])
	command.Env = append(os.Environ(), asCommand+"=1")
	for name, value := range r.env {
		command.Env = append(command.Env, name+"="+value)
	}
	command.Stdout = write
	return command.Run()
}

// A restored Vault accepts only the handover token from the time of the snapshot, which the sidecar has since
// disabled.
func TestBreakGlassAfterARestore(t *testing.T) {
	r := newRig(t)
	r.guarded()
	alive, err := r.real.Root().Auth().Token().Create(&api.TokenCreateRequest{Policies: []string{"default"}})
	must(r.t, err)
	for _, token := range []string{alive.Auth.ClientToken, "hvs.younger-than-the-snapshot", "hvs.newest"} {
		must(r.t, r.ring.Put(t.Context(), r.ring.Handover(), []byte(token)))
	}
	superseded := func() {
		t.Helper()
		for _, version := range []string{"1", "2"} {
			must(r.t, r.store.Disable(t.Context(), r.ring.Handover(), version))
		}
	}
	superseded()

	t.Run("without the right to enable versions", func(t *testing.T) {
		r.custody.Fault(secretmanager.Fault{Mode: secretmanager.FaultDeny, Method: "EnableSecretVersion"})
		defer r.custody.Heal()
		_, err := r.run()
		for _, want := range []string{"--admin-token-file", "secret vault-handover-token that it might accept (2, 1)", `enable_unauthenticated_access = ["generate-root"]`} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("error %v, want it to contain %q", err, want)
			}
		}
		r.idle()
	})
	t.Run("an admin enabled the version", func(t *testing.T) {
		must(r.t, r.store.Enable(t.Context(), r.ring.Handover(), "1"))
		r.custody.Fault(secretmanager.Fault{Mode: secretmanager.FaultDeny, Method: "EnableSecretVersion"})
		defer r.custody.Heal()
		if _, err := r.run(); err != nil || !r.real.Alive(r.root()) {
			t.Errorf("error %v, want a root token", err)
		}
		_, err := r.run("-revoke")
		must(r.t, err)
		superseded()
	})
	t.Run("by itself", func(t *testing.T) {
		log, err := r.run()
		if err != nil || !r.real.Alive(r.root()) || strings.Contains(log, alive.Auth.ClientToken) {
			t.Errorf("error %v, want a root token; log %s", err, log)
		}
		_, err = r.run("-revoke")
		must(r.t, err)
	})
	t.Run("while the connection of kubectl exec ends", func(t *testing.T) {
		before := testvault.RootTokens(t, r.real.Root())
		if err := r.runWithClosedStdout(); err != nil || !r.real.Alive(r.root()) {
			t.Errorf("error %v, want the root token in the key store", err)
		}
		_, err := r.run("-revoke")
		must(r.t, err)
		if now := testvault.RootTokens(t, r.real.Root()); now != before {
			t.Errorf("%d live root tokens, and %d before: one is nowhere", now, before)
		}
	})
	t.Run("none is known", func(t *testing.T) {
		must(r.t, r.custody.Operator().Destroy(t.Context(), r.ring.Handover(), "1"))
		_, err := r.run()
		if err == nil || !strings.Contains(err.Error(), "enable_unauthenticated_access") || strings.Contains(err.Error(), "might accept") {
			t.Errorf("error %v, want one that names the setting, and no version", err)
		}
	})
}
