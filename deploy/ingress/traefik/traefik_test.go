package traefik

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// api is a fake Kubernetes API for Traefik that records the requests.
type api struct {
	objects kube.Objects
	// granted are the resources in the rules of the objects' roles.
	granted []string

	mu       sync.Mutex
	requests []string
}

// served maps the only paths that Traefik is permitted to use to their group version and kind.
var served = map[string][2]string{
	"/apis/networking.k8s.io/v1/ingressclasses":                   {"networking.k8s.io/v1", "IngressClass"},
	"/apis/networking.k8s.io/v1/namespaces/ingress/ingresses":     {"networking.k8s.io/v1", "Ingress"},
	"/api/v1/namespaces/ingress/services":                         {"v1", "Service"},
	"/api/v1/namespaces/ingress/secrets":                          {"v1", "Secret"},
	"/apis/discovery.k8s.io/v1/namespaces/ingress/endpointslices": {"discovery.k8s.io/v1", "EndpointSlice"},

	"/api/v1/namespaces":                                                           {"v1", "Namespace"},
	"/api/v1/namespaces/ingress/configmaps":                                        {"v1", "ConfigMap"},
	"/apis/gateway.networking.k8s.io/v1/gatewayclasses":                            {ingress.GatewayGroup + "/v1", "GatewayClass"},
	"/apis/gateway.networking.k8s.io/v1/namespaces/ingress/gateways":               {ingress.GatewayGroup + "/v1", "Gateway"},
	"/apis/gateway.networking.k8s.io/v1/namespaces/ingress/httproutes":             {ingress.GatewayGroup + "/v1", "HTTPRoute"},
	"/apis/gateway.networking.k8s.io/v1/namespaces/ingress/grpcroutes":             {ingress.GatewayGroup + "/v1", "GRPCRoute"},
	"/apis/gateway.networking.k8s.io/v1/namespaces/ingress/backendtlspolicies":     {ingress.GatewayGroup + "/v1", "BackendTLSPolicy"},
	"/apis/gateway.networking.k8s.io/v1beta1/namespaces/ingress/referencegrants":   {ingress.GatewayGroup + "/v1beta1", "ReferenceGrant"},
	"/apis/gateway.networking.k8s.io/v1/namespaces/ingress/tlsroutes":              {ingress.GatewayGroup + "/v1", "TLSRoute"},
	"/apis/gateway.networking.k8s.io/v1/namespaces/ingress/tlsroutes/vault/status": {},
	"/apis/gateway.networking.k8s.io/v1/gatewayclasses/vaultproof/status":          {},
	"/apis/gateway.networking.k8s.io/v1/namespaces/ingress/gateways/vault/status":  {},
}

func newAPI(objects kube.Objects) *api {
	a := &api{objects: objects, granted: []string{"status"}}
	for _, object := range objects {
		for _, rule := range kube.Items(object.Object, "rules") {
			resources, _, _ := unstructured.NestedStringSlice(rule, "resources")
			a.granted = append(a.granted, resources...)
		}
	}
	return a
}

func (a *api) allows(path string) bool {
	_, known := served[path]
	return known && slices.Contains(a.granted, filepath.Base(path))
}

func (a *api) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	a.mu.Lock()
	a.requests = append(a.requests, r.URL.Path)
	a.mu.Unlock()
	resource := served[r.URL.Path]
	w.Header().Set("Content-Type", "application/json")
	switch {
	case !a.allows(r.URL.Path):
		w.WriteHeader(http.StatusForbidden)
		_, _ = w.Write([]byte(`{"kind":"Status","apiVersion":"v1","status":"Failure","reason":"Forbidden","code":403}`))
	case r.Method == http.MethodPut: // a status
		status, _ := io.ReadAll(r.Body)
		_, _ = w.Write(status)
	case r.URL.Query().Get("sendInitialEvents") == "true":
		w.WriteHeader(http.StatusBadRequest)
		_, _ = w.Write([]byte(`{"kind":"Status","apiVersion":"v1","status":"Failure","reason":"BadRequest","code":400}`))
	case r.URL.Query().Get("watch") != "":
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	default:
		found := []any{}
		for _, o := range a.objects {
			if o.GetKind() == resource[1] && o.GetAPIVersion() == resource[0] {
				found = append(found, o.Object)
			}
		}
		list := map[string]any{
			"apiVersion": resource[0], "kind": resource[1] + "List", "metadata": map[string]any{"resourceVersion": "1"}, "items": found,
		}
		_ = json.NewEncoder(w).Encode(list)
	}
}

// outside returns the requests for paths that Traefik is not permitted to use.
func (a *api) outside() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(a.requests), a.allows)
}

// lead points the manifests at a server on loopback.
func lead(t *testing.T, objects kube.Objects, port int64) {
	t.Helper()
	service, ing := objects.Find("Service", "vault"), objects.Find("Ingress", "vault")
	rules, _, _ := unstructured.NestedSlice(ing.Object, "spec", "rules")
	path := rules[0].(map[string]any)["http"].(map[string]any)["paths"].([]any)[0].(map[string]any)
	path["backend"].(map[string]any)["service"].(map[string]any)["port"].(map[string]any)["number"] = port
	endpoint := objects.Find("EndpointSlice", "vault-address")
	// Traefik reads the Service's targetPort, which a real API server defaults to the port.
	ports := []any{map[string]any{"name": "https", "protocol": "TCP", "port": port, "targetPort": port}}
	for _, err := range []error{
		unstructured.SetNestedField(service.Object, "localhost", "spec", "externalName"),
		unstructured.SetNestedSlice(service.Object, ports, "spec", "ports"),
		unstructured.SetNestedSlice(ing.Object, rules, "spec", "rules"),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	if endpoint != nil {
		endpoint.Object["ports"], endpoint.Object["endpoints"] = ports, toAddress(netip.MustParseAddr("127.0.0.1"))
	}
}

// entrances are the ports on which Traefik listens.
type entrances struct{ web, secure, gateway, health int }

// startTraefik runs the real Traefik with the arguments and the configuration of the manifests.
func startTraefik(t *testing.T, objects kube.Objects, server string) entrances {
	t.Helper()
	binary := testprogram.Traefik(t)
	data, _, err := unstructured.NestedStringMap(objects.Find("ConfigMap", "traefik-config").Object, "data")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	at := entrances{web: testprogram.Port(t), secure: testprogram.Port(t), gateway: testprogram.Port(t), health: testprogram.Port(t)}
	here := strings.NewReplacer("address=:8000", "address="+local(at.web), "address=:8443", "address="+local(at.secure),
		"address=:8444", "address="+local(at.gateway), "address=:8082", "address="+local(at.health),
		"/etc/traefik/routes.toml", write("routes.toml", data["routes.toml"]))
	// A gateway listener is matched to Traefik's entry point by its port.
	if gateway := objects.Find("Gateway", "vault"); gateway != nil {
		kube.Items(gateway.Object, "spec", "listeners")[0]["port"] = int64(at.gateway)
	}
	kubeconfig := write("kubeconfig", fmt.Sprintf(`{apiVersion: v1, kind: Config, current-context: c, clusters: [{name: c, cluster: {server: %q}}],
contexts: [{name: c, context: {cluster: c, user: u}}], users: [{name: u, user: {token: t}}]}`, server))
	var args []string
	for _, arg := range typed(t, objects, "Deployment", "traefik", &appsv1.Deployment{}).Spec.Template.Spec.Containers[0].Args {
		args = append(args, here.Replace(arg))
	}
	cmd := exec.Command(binary, args...)
	cmd.Env = []string{"KUBECONFIG=" + kubeconfig, "HOME=" + dir}
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if t.Failed() {
			text, _ := os.ReadFile(log.Name())
			t.Logf("traefik output:\n%s", text)
		}
	})
	return at
}

func local(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

// leafAt returns the certificate that is presented for a name.
func leafAt(ctx context.Context, port int, name string) (*x509.Certificate, error) {
	// The test verifies the certificate itself.
	conn, err := (&tls.Dialer{Config: &tls.Config{ServerName: name, InsecureSkipVerify: true}}).DialContext(ctx, "tcp", local(port))
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return conn.(*tls.Conn).ConnectionState().PeerCertificates[0], nil
}

// TestTraefikPassesTLSThroughAndNothingElse runs the real Traefik with the manifests.
func TestTraefikPassesTLSThroughAndNothingElse(t *testing.T) {
	t.Run("own class and TLSRoute", func(t *testing.T) { testPassthrough(t, facts{vault: documented.vault}) })
	t.Run("class nginx without the Gateway API", func(t *testing.T) { testPassthrough(t, facts{nginxClass: true}) })
}

func testPassthrough(t *testing.T, f facts) {
	ca, err := issuer.NewCA("test", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	pair, err := ca.Server("vault", []string{DefaultHost}, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := tls.X509KeyPair(pair.Cert, pair.Key)
	if err != nil {
		t.Fatal(err)
	}
	backend := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("vault")) }))
	backend.TLS = &tls.Config{Certificates: []tls.Certificate{certificate}}
	backend.StartTLS()
	defer backend.Close()
	target, err := url.Parse(backend.URL)
	if err != nil {
		t.Fatal(err)
	}
	port, err := strconv.ParseInt(target.Port(), 10, 32)
	if err != nil {
		t.Fatal(err)
	}
	objects := renderedFor(t, f)
	lead(t, objects, port)
	kubernetes := newAPI(objects)
	server := httptest.NewServer(kubernetes)
	defer server.CloseClientConnections()
	at := startTraefik(t, objects, server.URL)

	ctx, cancel := context.WithTimeout(t.Context(), 60*time.Second)
	defer cancel()
	route := ingress.Route{Host: DefaultHost}
	passthrough := []int{at.secure}
	if f.vault.IsValid() {
		passthrough = append(passthrough, at.gateway)
	}
	for _, port := range passthrough {
		route.Entries = append(route.Entries, ingress.Entry{Name: "traefik at " + local(port), DialTLS: func(ctx context.Context) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "tcp", local(port))
		}})
	}
	testutil.Retry(t, "a route to the backend", func() error { return route.ShowsVault(ctx, ca.PEM()) })
	for name, secure := range map[string]bool{"": true, "other.example.org": true, "vault": true, "x." + DefaultHost: true, DefaultHost: false} {
		entryPorts := []int{at.web, at.health}
		if secure {
			entryPorts = append(entryPorts, passthrough...)
		}
		for _, port := range entryPorts {
			if leaf, err := leafAt(ctx, port, name); err == nil {
				t.Errorf("port %d shows %q a certificate of %s", port, name, leaf.Subject)
			}
		}
	}
	client := &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+local(at.web)+"/v1/sys/health", nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Host = DefaultHost
	answer, err := client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	if to := answer.Header.Get("Location"); answer.StatusCode != http.StatusMovedPermanently && answer.StatusCode != http.StatusPermanentRedirect || to != "https://"+DefaultHost+"/v1/sys/health" {
		t.Errorf("plain HTTP is answered with %s to %q", answer.Status, to)
	}
	if outside := kubernetes.outside(); len(outside) > 0 {
		t.Errorf("Traefik requested %v, which its roles do not allow", outside)
	}
	other, err := issuer.NewCA("another", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	if err := route.ShowsVault(ctx, other.PEM()); err == nil {
		t.Error("a certificate of another CA was accepted as Vault's")
	}
}
