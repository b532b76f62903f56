package clients

import (
	"context"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	authenticationv1 "k8s.io/api/authentication/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	certutil "k8s.io/client-go/util/cert"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

func TestLoginsAndProbesWithARealVault(t *testing.T) {
	var reviewerDeleted atomic.Bool
	reviewer := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if reviewerDeleted.Load() {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		_, _ = io.WriteString(w, `{"status": {"authenticated": true, "audiences": ["vault"], "user": {"username": "system:serviceaccount:shop:web", "uid": "1"}}}`)
	}))
	defer reviewer.Close()
	encode := base64.RawURLEncoding.EncodeToString
	jwt := encode([]byte(`{"alg":"RS256"}`)) + "." + encode(fmt.Appendf(nil,
		`{"aud":["vault"],"nbf":1,"iat":1,"exp":%d,"kubernetes.io":{"namespace":"shop","serviceaccount":{"name":"web","uid":"1"}}}`, time.Now().Add(time.Hour).Unix())) + ".c2ln"

	server := testvault.Start(t)
	root := server.Root()
	for _, step := range []struct {
		path string
		data map[string]any
	}{
		{"sys/auth/kubernetes", map[string]any{"type": "kubernetes"}},
		{"sys/auth/unconfigured", map[string]any{"type": "kubernetes"}},
		{"auth/kubernetes/config", map[string]any{
			"kubernetes_host": reviewer.URL, "token_reviewer_jwt": jwt, "disable_local_ca_jwt": true,
			"kubernetes_ca_cert": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: reviewer.Certificate().Raw})),
		}},
		{"auth/kubernetes/role/shop", map[string]any{"bound_service_account_names": "web", "bound_service_account_namespaces": "shop", "audience": "vault", "token_policies": "shop"}},
		{"sys/policies/acl/shop", map[string]any{"policy": `path "secret/shop*" { capabilities = ["read"] }`}},
		{"sys/mounts/secret", map[string]any{"type": "kv"}},
		{"secret/shop", map[string]any{"password": "hunter2"}},
	} {
		_, err := root.Logical().Write(step.path, step.data)
		must(t, err)
	}
	v := vaultWith(t, `{apiVersion: v1, kind: Service, metadata: {namespace: default, name: kubernetes}}`)
	v.Config.Host = reviewer.URL
	v.active = func(context.Context) (*api.Client, func(), error) { return server.Client(""), func() {}, nil }
	v.Client.(*fake.Clientset).PrependReactor("create", "serviceaccounts", func(clienttesting.Action) (bool, runtime.Object, error) {
		return true, &authenticationv1.TokenRequest{Status: authenticationv1.TokenRequestStatus{Token: jwt}}, nil
	})

	mounts, err := v.readMounts(t.Context(), root)
	must(t, err)
	if len(mounts.All) != 1 || !mounts.All[0].Reviewer || !mounts.All[0].MayStoreReviewer() || mounts.All[0].Issuer != "" {
		t.Fatalf("got %+v, want one mount of this cluster with a stored reviewer", mounts.All)
	}

	probe := func(role, read string) target.FileProbe {
		return target.FileProbe{Name: "p", Read: read, Login: &target.FileLogin{Mount: "kubernetes", Role: role, ServiceAccount: "shop/web"}}
	}
	got := v.testProbes(t.Context(), []target.FileProbe{probe("shop", "secret/shop"), probe("shop", "secret/shop-old"), probe("shop", "secret/other"), probe("gone", "")})
	for i, want := range []string{"", "read of secret/shop-old: Vault returned HTTP 404", "read of secret/other: Vault returned HTTP 403", "with role gone: Vault returned HTTP 400"} {
		if (got[i].State == Working) != (want == "") || want != "" && got[i].State != Broken || !strings.Contains(got[i].Detail, want) {
			t.Errorf("probe %d: got %+v, want %q", i, got[i], want)
		}
	}
	tokens, err := root.Logical().List("auth/token/accessors")
	must(t, err)
	if left := walk.Strings(tokens.Data["keys"]); len(left) != 1 {
		t.Errorf("%d tokens exist after the probes, want only the root token", len(left))
	}

	logins := &Logins{vault: v, role: "shop", Mounts: testable(mounts.All)}
	for _, want := range []State{Working, Broken} {
		reviewerDeleted.Store(want == Broken)
		if got, err := logins.Test(t.Context()); err != nil || len(got) != 1 || got[0].State != want {
			t.Errorf("got %+v (%v), want the state %d", got, err, want)
		}
	}
	must(t, root.Sys().Seal())
	if got, err := logins.Test(t.Context()); err != nil || got[0].State != Unknown {
		t.Errorf("with a sealed Vault: got %+v (%v), want no evidence", got, err)
	}
}

func TestHTTPProbes(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/healthz" {
			http.Redirect(w, r, "/healthz", http.StatusFound)
		}
	}))
	defer server.Close()
	v := vaultWith(t, `{apiVersion: v1, kind: Service, metadata: {namespace: shop, name: web}, spec: {ports: [{port: 80}]}}`)
	for url, want := range map[string]string{
		server.URL + "/healthz": "", server.URL + "/login?key=hunter2": "returned HTTP 302, want 200",
		"http://web.shop.svc/": "Service shop/web has no ready pod for port 80", "http://gone.shop.svc.cluster.local/": "not found",
	} {
		state, detail := v.testHTTP(t.Context(), target.FileHTTP{URL: url, Status: http.StatusOK})
		if (state == Working) != (want == "") || want != "" && state != Broken || !strings.Contains(detail, want) || strings.Contains(detail, "hunter2") {
			t.Errorf("%s: got %d (%s), want %q", url, state, detail, want)
		}
	}
}

func TestLocation(t *testing.T) {
	newCA := func() string {
		ca, err := issuer.NewCA("kubernetes", time.Hour)
		must(t, err)
		return string(ca.PEM())
	}
	own, other := newCA(), newCA()
	certs, err := certutil.ParseCertsPEM([]byte(own))
	must(t, err)
	c := Cluster{CA: certs, serviceIPs: []string{"10.96.0.1"}, endpoints: []string{"192.0.2.1:6443"}, external: "https://rancher.example.org/k8s/c-1"}
	for host, want := range map[string]Location{
		"https://kubernetes.default.svc:443": Internal, "https://kubernetes.default": Internal, "https://kubernetes.default.svc.corp.internal": Internal,
		"https://10.96.0.1": Internal, "https://192.0.2.1:6443": Internal, "https://rancher.example.org:443/k8s/c-1/": External,
		"https://rancher.example.org/k8s/c-2": Elsewhere, "https://192.0.2.1:7443": Elsewhere, "https://kubernetes.example.org": Elsewhere,
	} {
		if got := c.locate(Mount{Host: host, CA: other}); got != want {
			t.Errorf("%s: got %d, want %d", host, got, want)
		}
	}
	if got := c.locate(Mount{Host: "https://api.example.org", CA: own}); got != SameCA {
		t.Errorf("an unknown host with this cluster's CA: got %d", got)
	}
}
