package tls

import (
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// startPlainServer starts a plain HTTP server.
func startPlainServer(t *testing.T, handler http.HandlerFunc) dial {
	t.Helper()
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return to(server.Listener.Addr().String())
}

func TestNoPlainRoute(t *testing.T) {
	testutil.WantError(t, "none", noPlainRoute(nil), "")
	testutil.WantError(t, "one", noPlainRoute([]ingress.Route{{Object: "HTTPRoute vault/vault", Host: publicHost}}), "HTTPRoute vault/vault (host \""+publicHost+"\") routes plain HTTP to Vault")
}

func TestPlainHTTPIsRedirected(t *testing.T) {
	redirect := func(code int, to string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Location", to)
			w.WriteHeader(code)
		}
	}
	for name, c := range map[string]struct {
		response http.HandlerFunc
		want     string
	}{
		"308":               {redirect(308, "https://"+publicHost+"/v1/cubbyhole/vaultproof"), ""},
		"301 with the port": {redirect(301, "https://"+publicHost+":443/"), ""},
		"302":               {redirect(302, "https://"+publicHost+"/"), ""}, // OpenShift's router
		"not modified":      {func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(304) }, "redirected to"},
		"to another port":   {redirect(308, "https://"+publicHost+":8443/"), "redirected to"},
		"to another host":   {redirect(308, "https://evil.example.org/"), "redirected to"},
		"to plain HTTP":     {redirect(308, "http://"+publicHost+"/"), "redirected to"},
		"nowhere":           {redirect(308, ""), "redirected to"},
		"served":            {func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "hello") }, "status 200"},
		"Vault, which refuses": {func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(403)
			_, _ = io.WriteString(w, `{"errors":["permission denied"]}`)
		}, "Vault itself responded"},
	} {
		for _, method := range []string{http.MethodGet, http.MethodPut} {
			got, err := sendPlain(t.Context(), startPlainServer(t, c.response), method, publicHost, "canary")
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			testutil.WantError(t, name, mismatch(t, got, redirectToHTTPS(method, publicHost)), c.want)
		}
	}
}

// The setting that makes an OpenShift Route redirect is not obvious, so the message names it.
func TestRedirectHintForOpenShiftRoutes(t *testing.T) {
	d, e := routeThrough(nil)
	e.DialHTTP = startPlainServer(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })
	d.Entries = []ingress.Entry{e}
	for object, want := range map[string]bool{"Route vault/vault": true, "Ingress web/vault": false} {
		d.Object = object
		_, err := allRedirect(t.Context(), &conformance.Case{}, []ingress.Route{d}, "canary")
		testutil.WantError(t, object, err, "status 503, expected a redirect to HTTPS")
		if err != nil && want != strings.Contains(err.Error(), "set spec.tls.insecureEdgeTerminationPolicy") {
			t.Errorf("%s: %v, want the field of a Route named: %t", object, err, want)
		}
	}
}

func TestTheTokenIsSentInPlaintext(t *testing.T) {
	received := make(chan string, 1)
	routeDial := startPlainServer(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		received <- r.Host + " " + r.Header.Get("X-Vault-Token") + " " + string(body)
		w.WriteHeader(308)
	})
	if _, err := sendPlain(t.Context(), routeDial, http.MethodPut, publicHost, "canary"); err != nil {
		t.Fatal(err)
	}
	if got := <-received; got != publicHost+` canary {"a":"canary"}` {
		t.Errorf("the server received %q, want the token in the header and the body", got)
	}
	closed, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		if conn, err := closed.Accept(); err == nil {
			conn.Close()
		}
	}()
	defer closed.Close()
	if _, err := sendPlain(t.Context(), to(closed.Addr().String()), http.MethodGet, publicHost, "canary"); err == nil {
		t.Error("a connection closed without a response is not an error")
	}
}

func TestTokenStayedOut(t *testing.T) {
	clean := map[string]captured{"vault-0": {Found: map[string]int{findToken: 0, "hello0": 4}}, "vault-1": {Found: map[string]int{findToken: 0}}}
	testutil.WantError(t, "a token that got no further", mismatch(t, clean, containNoToken()), "")
	clean["vault-1"] = captured{Interface: "veth1", Found: map[string]int{findToken: 1}}
	testutil.WantError(t, "a token that arrived", mismatch(t, clean, containNoToken()), "at Vault pod vault-1")
	if n := total(clean, "hello0"); n != 4 {
		t.Errorf("counted %d handshakes", n)
	}
}

func TestLastCaptured(t *testing.T) {
	const log = "{\"interface\":\"veth0\",\"packets\":0,\"found\":{\"token\":0}}\n{\"level\":\"INFO\"}\n{\"interface\":\"veth0\",\"packets\":9,\"found\":{\"token\":2}}\n"
	got, err := lastCaptured(log)
	if err != nil || got.Packets != 9 || got.Found[findToken] != 2 {
		t.Errorf("read %+v (%v)", got, err)
	}
	if _, err := lastCaptured("capture failed\n"); err == nil || !strings.Contains(err.Error(), "capture failed") {
		t.Errorf("a log without counts: %v", err)
	}
}

func TestCaptureManifest(t *testing.T) {
	d, _ := routeThrough(nil)
	c := &capture{namespace: "vaultproof-capture-run"}
	vault := &corev1.Pod{Name: "vault-1", Spec: corev1.PodSpec{NodeName: "node-b"}, Status: corev1.PodStatus{PodIP: "10.244.2.3"}}
	// Two routes with the same hostname, and one without a hostname.
	pod := c.manifest(vault, []ingress.Route{d, d, {}}, "canary")
	s := pod.Spec.Containers[0].SecurityContext
	if pod.Spec.NodeName != "node-b" || !pod.Spec.HostNetwork || pod.Spec.ActiveDeadlineSeconds == nil || s.Privileged != nil || *s.AllowPrivilegeEscalation ||
		!slices.Equal(s.Capabilities.Add, []corev1.Capability{"NET_RAW"}) || !slices.Equal(s.Capabilities.Drop, []corev1.Capability{"ALL"}) || len(pod.Spec.Volumes) > 0 {
		t.Errorf("the capturing pod is %+v", pod.Spec)
	}
	if args := strings.Join(pod.Spec.Containers[0].Args, " "); args != "capture -ip 10.244.2.3 -find token=canary -find hello0="+publicHost {
		t.Errorf("the arguments are %q", args)
	}
	if n := controlHandshakes([]ingress.Route{d, d, {}}, publicHost); n != 2 {
		t.Errorf("%d handshakes are waited for, want one for each entry of both", n)
	}
	if err := c.verifyCapture(t.Context(), []ingress.Route{{}}); err == nil {
		t.Error("a route without a hostname is accepted")
	}
	a, b := canaryToken(rand.New(rand.NewPCG(1, 2))), canaryToken(rand.New(rand.NewPCG(1, 3)))
	if a == b || len(a) < 32 {
		t.Errorf("the canaries are %q and %q", a, b)
	}
}

func TestControlTrafficWithTLSAtTheIngress(t *testing.T) {
	queries := make(chan string, 1)
	at, _ := serving(t, func(_ http.ResponseWriter, r *http.Request) { queries <- r.URL.RawQuery }, publicHost)
	d, _ := routeThrough(at)
	d.Passthrough = false
	routes := []ingress.Route{d}
	if err := sendControlTraffic(t.Context(), routes, true); err != nil || len(queries) == 0 || <-queries != "host="+publicHost {
		t.Errorf("no request carried the host name (error: %v)", err)
	}
	for plaintext, want := range map[bool]int{true: 1, false: 0} {
		if got := capturable(&conformance.Case{Target: &target.Target{Plaintext: plaintext}}, routes); len(got) != want {
			t.Errorf("plaintext=%t: %d routes can be captured, want %d", plaintext, len(got), want)
		}
	}
}
