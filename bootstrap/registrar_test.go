package main

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/registrar"
	"github.com/vaultproof/vaultproof/bootstrap/kube"
	"github.com/vaultproof/vaultproof/bootstrap/supervisortest"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// Vault's announcements reach the API server, with or without fencing.
func TestRegistrar(t *testing.T) {
	for _, fence := range []string{"-fence=true", "-fence=false"} {
		t.Run(fence, func(t *testing.T) {
			patches := make(chan string, 10)
			dir := patched(t, patches)
			r := newRig(t, 1)
			p := r.pods[0]
			port := testprogram.Port(t)
			p.extra = []string{fence, "-kube-token-file", filepath.Join(dir, "token"), "-registrar-listen", fmt.Sprintf("127.0.0.1:%d", port),
				"-registrar-access", r.Path(p.Name + ".d"), "-registrar-pair", r.Path("registrar.pem")}
			p.startSidecar()
			var known []byte
			if !testutil.Within(settle, func() bool {
				var err error
				known, err = os.ReadFile(r.Path(p.Name + ".d/ca.crt"))
				return err == nil
			}) {
				t.Fatal("the registrar's certificate was not published")
			}
			roots := x509.NewCertPool()
			roots.AppendCertsFromPEM(known)
			pod := fmt.Sprintf("https://127.0.0.1:%d/api/v1/namespaces/vault/pods/%s", port, p.Name)
			client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}
			if !testutil.Within(settle, func() bool { resp, err := client.Get(pod); return err == nil && resp.Body.Close() == nil }) {
				t.Fatal("the registrar does not respond")
			}
			body := `[{"op":"replace","path":"/metadata/labels/vault-active","value":"false"},{"op":"replace","path":"/metadata/labels/vault-sealed","value":"true"}]`
			req, err := http.NewRequestWithContext(t.Context(), http.MethodPatch, pod, strings.NewReader(body))
			must(t, err)
			req.Header.Set("Content-Type", "application/json-patch+json")
			resp, err := client.Do(req)
			must(t, err)
			defer resp.Body.Close()
			if resp.StatusCode != http.StatusOK {
				t.Fatalf("status %d", resp.StatusCode)
			}
			for _, want := range []string{`"/metadata/labels/vault-active","value":"false"`, `"/metadata/labels/vault-sealed","value":"true"`} {
				select {
				case got := <-patches:
					if !strings.Contains(got, want) {
						t.Errorf("patch %s; want %s", got, want)
					}
				case <-time.After(settle):
					t.Fatalf("no patch with %s", want)
				}
			}
		})
	}
}

// The sidecar refuses to start a registrar that cannot publish labels.
func TestRegistrarWithoutKubernetes(t *testing.T) {
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	r := newRig(t, 1)
	p := r.pods[0]
	p.extra = []string{"-registrar-listen", fmt.Sprintf("127.0.0.1:%d", testprogram.Port(t))}
	if err := run(t.Context(), p.args(), &p.log); !errors.Is(err, kube.ErrAbsent) || !strings.Contains(err.Error(), "-registrar-listen") {
		t.Errorf("error %v; want one that names the flag", err)
	}
}

// The sidecar waits for a stopping Vault to seal, even if Vault's hook starts slightly later. It does not wait for a
// Vault that is not stopping.
func TestWaitsForFinalAnnouncement(t *testing.T) { synctest.Test(t, testWaitsForFinalAnnouncement) }

func testWaitsForFinalAnnouncement(t *testing.T) {
	c := config{control: control.Dir(t.TempDir())}
	s := &registrar.Server{Memory: registrar.NewMemory()}
	s.Memory.Announce(map[string]string{registrar.Sealed: "false"})
	began := time.Now()
	c.awaitSealed(t.Context(), s)
	if took := time.Since(began); took > control.HookSkew+time.Second {
		t.Errorf("waited %s for a Vault that stays", took)
	}
	received := make(chan struct{})
	go func() { c.awaitSealed(t.Context(), s); close(received) }()
	time.Sleep(100 * time.Millisecond) // the kubelet starts Vault's hook a moment later
	supervisortest.BeginStop(t, c.control)
	select {
	case <-received:
		t.Error("gave up on a Vault that is not sealed yet")
	case <-time.After(control.HookSkew + 100*time.Millisecond):
	}
	s.Memory.Announce(map[string]string{registrar.Sealed: "true"})
	s.Memory.Carried(2)
	select {
	case <-received:
	case <-time.After(time.Second):
		t.Error("still waiting after Vault's final announcement")
	}
	s.Memory.Announce(map[string]string{registrar.Sealed: "false"})
	must(t, c.control.SetHandover(control.HandoverStuck, nil))
	began = time.Now()
	c.awaitSealed(t.Context(), s)
	if took := time.Since(began); took > time.Second {
		t.Errorf("waited %s for a Vault that was killed", took)
	}
}

// patched starts an API server for one pod that sends each patch to patches. It returns the service account directory.
func patched(t *testing.T, patches chan<- string) string {
	t.Helper()
	labels := map[string]string{}
	version := 1
	srv := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPatch {
			body, err := io.ReadAll(r.Body)
			var ops []struct{ Path, Value string }
			if err == nil {
				err = json.NewDecoder(bytes.NewReader(body)).Decode(&ops)
			}
			if err != nil {
				w.WriteHeader(http.StatusBadRequest)
				return
			}
			for _, op := range ops {
				if key, ok := strings.CutPrefix(op.Path, "/metadata/labels/"); ok {
					labels[key] = op.Value
				}
			}
			version++
			patches <- string(body)
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(map[string]any{"metadata": map[string]any{"name": "vault-0", "resourceVersion": fmt.Sprint(version), "labels": labels}})
	}))
	t.Cleanup(srv.Close)
	dir := t.TempDir()
	for name, content := range map[string][]byte{"token": []byte("a-token"), "namespace": []byte("vault"),
		"ca.crt": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: srv.Certificate().Raw})} {
		must(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}
	u, err := url.Parse(srv.URL)
	must(t, err)
	t.Setenv("KUBERNETES_SERVICE_HOST", u.Hostname())
	t.Setenv("KUBERNETES_SERVICE_PORT", u.Port())
	return dir
}
