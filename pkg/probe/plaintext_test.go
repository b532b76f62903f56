package probe

import (
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/fakevault"
	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// front is a listener in front of a fake Vault that records the Host header and the method of every request.
type front struct {
	*httptest.Server
	seen sync.Map
}

func newFront(t *testing.T, vault *fakevault.Server, start func(http.Handler) *httptest.Server) *front {
	f := &front{}
	f.Server = start(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host, _, _ := strings.Cut(r.Host, ":")
		f.seen.Store(host, true)
		f.seen.Store(r.Method, true)
		if r.URL.Query().Get("list") == "true" { // as Vault reads it
			r.Method = "LIST"
		}
		vault.Config.Handler.ServeHTTP(w, r)
	}))
	t.Cleanup(f.Close)
	return f
}

func (f *front) saw(what string) bool {
	_, seen := f.seen.Load(what)
	return seen
}

func TestLoadWithoutTLS(t *testing.T) {
	vault := fakevault.New("vault-0")
	t.Cleanup(vault.Close)
	pod, proxy := newFront(t, vault, httptest.NewServer), newFront(t, vault, httptest.NewTLSServer)
	log := timeline.New(nil)
	p, _ := local(t, Options{
		Address: pod.URL, Token: fakevault.Token, Rate: 100, Mix: Mix{Registers: 4, Journals: 1}, Log: log,
		Pods: map[string]string{"vault-0": "127.0.0.1"}, PodDomain: "internal.ns.svc", Ways: []DirectRoute{{Route: "vault-0", Pod: "vault-0", Rate: 20}},
		Ingress: &Ingress{
			Address: "https://" + fakevault.ServerName, Via: proxy.Listener.Addr().String(),
			CA: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: proxy.Certificate().Raw}),
		},
	}, portOf(t, pod.URL))
	for _, route := range []string{RouteService, "vault-0"} {
		testutil.Eventually(t, "a successful write through "+route, func() bool {
			return slices.ContainsFunc(p.Operations(), func(o Operation) bool { return o.Route == route && o.Kind == history.Write && o.Outcome == history.OK })
		})
	}
	testutil.Eventually(t, "an active pod", func() bool {
		return slices.ContainsFunc(log.Events(), func(e timeline.Event) bool { return e.Kind == timeline.Leader && e.Value == "active" })
	})
	if final, err := p.Final(t.Context()); err != nil || len(final.Registers) == 0 {
		t.Fatalf("read %d keys at the end: %v", len(final.Registers), err)
	}
	if !proxy.saw(fakevault.ServerName) || proxy.saw("LIST") {
		t.Error("want the load at the ingress under its host name, with standard methods only")
	}
	if !pod.saw("vault-0.internal.ns.svc") || pod.saw("127.0.0.1") {
		t.Error("want only requests for the pod's own name at the pod: the load bypassed the ingress, or a mesh could not route them")
	}
}

func TestAnOlderProberIsRefusedWithTheImageToUse(t *testing.T) {
	for path, status := range map[string]int{
		wire.PathStart: http.StatusBadRequest, wire.PathDefaultClient: http.StatusNotFound,
	} {
		old := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch r.URL.Path {
			case wire.PathClock:
				_, _ = w.Write([]byte(`{"now":1}`))
			case path:
				w.WriteHeader(status)
			}
		}))
		defer old.Close()
		p := &Prober{
			opts: Options{Image: "registry.test/prober:v0.1.0"},
			link: newLink(reach(old.Listener.Addr().String()), func() {}),
		}
		defer p.link.close()
		err := p.begin(t.Context(), wire.Config{})
		testutil.WantError(t, path, err, "registry.test/prober:v0.1.0")
		testutil.WantError(t, path, err, "use "+DefaultImage)
	}
}

func TestTheProberWaitsForTheProxyOfAMesh(t *testing.T) {
	running := corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}
	for _, c := range []struct {
		prober corev1.ContainerState
		proxy  bool
		want   bool
	}{{running, true, true}, {running, false, false}, {corev1.ContainerState{}, true, false}} {
		pod := &corev1.Pod{Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{
			{Name: "istio-proxy", State: running, Ready: c.proxy}, {Name: container, State: c.prober},
		}}}
		if got, err := proberRunning(pod); got != c.want || err != nil {
			t.Errorf("%+v: running is %t (%v)", c, got, err)
		}
	}
}
