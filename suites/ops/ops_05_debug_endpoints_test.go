package ops

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestRequestsMustBeDenied(t *testing.T) {
	one := func(pod, path string, code int) podResponse {
		return podResponse{via: []string{pod}, path: path, code: code}
	}
	closed := []podResponse{one("vault-0", "sys/metrics", 403), one("vault-0", "sys/pprof/", 403), one("vault-0", control, 200)}
	with := func(more ...podResponse) []podResponse { return append(more, closed...) }
	redirects := func(code int) podResponse {
		return podResponse{via: []string{"vault-1", "vault-0"}, path: "sys/metrics", code: code}
	}
	lost := func(path string) podResponse {
		return podResponse{via: []string{"vault-1"}, path: path, code: 307, lost: "https://vault.vault:8200"}
	}
	for name, c := range map[string]struct {
		responses []podResponse
		silent    bool
		want      string
	}{
		"denied":                      {closed, false, ""},
		"open metrics":                {with(one("vault-1", "sys/metrics", 200)), false, "pod vault-1 serves sys/metrics without a token (status 200, expected 403)"},
		"open pprof":                  {with(one("vault-1", "sys/pprof/", 200)), false, "serves sys/pprof/ without a token"},
		"open on a sealed pod":        {with(one("vault-1", "sys/raw", 503), one("vault-1", "sys/metrics", 200)), false, "pod vault-1 serves sys/metrics"},
		"redirected and refused":      {with(redirects(403)), false, ""},
		"redirected and open":         {with(redirects(200)), false, "pod vault-0 (redirected from vault-1) serves sys/metrics without a token (status 200"},
		"redirected, then sealed":     {with(redirects(503)), true, "with status 503, expected 403"},
		"redirected to a Service":     {with(lost("sys/pprof/")), false, ""},
		"redirected, and no refusal":  {with(lost("sys/raw")), true, "pod vault-1 redirects sys/raw to https://vault.vault:8200 (status 307), which is not another Vault pod, and no other pod denied the request"},
		"redirected, and the control": {with(lost(control)), true, "control request sys/seal-status with status 307, expected 200"},
		"redirected to nowhere":       {with(one("vault-1", "sys/pprof/", 307)), true, "with status 307, expected 403"},
		"a standby of OpenBao":        {with(one("vault-1", "sys/metrics", 400)), false, ""},
		"status 400 from all":         {[]podResponse{one("vault-0", "sys/metrics", 400), one("vault-0", control, 200)}, true, "with status 400, expected 403"},
		"not there":                   {with(one("vault-1", "sys/in-flight-req", 404)), true, "with status 404, expected 403"},
		"sealed":                      {with(one("vault-1", "sys/metrics", 503)), true, "pod vault-1 responded to sys/metrics without a token with status 503"},
		"no control":                  {with(one("vault-1", control, 403)), true, "control request sys/seal-status with status 403, expected 200"},
		"no pods":                     {nil, true, "no Vault pods found"},
	} {
		err := match(t, c.responses, beDenied(new(conformance.Case)))
		if (c.want == "") != (err == nil) || err != nil && !strings.Contains(err.Error(), c.want) || errors.Is(err, errNoEvidence) != c.silent {
			t.Errorf("%s: error %v, want %q, silent %t", name, err, c.want, c.silent)
		}
	}
}

// twoPods returns a requester for an active pod, vault-0, and a standby, vault-1.
func twoPods(t *testing.T, active, standby http.HandlerFunc) *requester {
	t.Helper()
	a := &requester{clients: map[string]*api.Client{}, reach: func(_ context.Context, pod string) (*api.Client, func(), error) {
		server := httptest.NewServer(map[string]http.HandlerFunc{"vault-0": active, "vault-1": standby}[pod])
		t.Cleanup(server.Close)
		client, err := api.NewClient(&api.Config{Address: server.URL, HttpClient: &http.Client{Transport: target.NoRedirects(server.Client().Transport)}})
		return client, func() {}, err
	}}
	for _, name := range []string{"vault-0", "vault-1"} {
		a.pods = append(a.pods, corev1.Pod{Name: name})
	}
	t.Cleanup(a.close)
	return a
}

// status responds with code, except on the control path.
func status(code int) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/"+control {
			w.WriteHeader(code)
		}
	}
}

// redirectsTo redirects to an address, keeping the request's path and query.
func redirectsTo(address string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/"+control {
			w.Header().Set("Location", address+r.URL.RequestURI())
			w.WriteHeader(http.StatusTemporaryRedirect)
		}
	}
}

func TestRedirectsAreFollowed(t *testing.T) {
	const toActive = "https://vault-0.vault-internal.vault.svc.cluster.local:8200"
	refuses := status(http.StatusForbidden)
	opens := func(path string) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			if r.URL.RequestURI() != "/v1/"+path {
				refuses(w, r)
			}
		}
	}
	for name, c := range map[string]struct {
		active, standby http.HandlerFunc
		silent          bool
		want            string
	}{
		"both refuse":                {refuses, refuses, false, ""},
		"a standby redirects":        {refuses, redirectsTo(toActive), false, ""},
		"the active one is open":     {opens("sys/metrics?format=prometheus"), redirectsTo(toActive), false, "pod vault-0 serves sys/metrics?format=prometheus without a token (status 200"},
		"the standby is open":        {refuses, opens("sys/pprof/heap"), false, "pod vault-1 serves sys/pprof/heap without a token (status 200"},
		"raw storage is open":        {opens("sys/raw/core/keyring"), redirectsTo(toActive), false, "sys/raw/core/keyring without a token (status 200"},
		"it redirects to itself":     {refuses, redirectsTo("https://vault-1.vault-internal:8200"), false, ""},
		"a redirect loop":            {redirectsTo("https://vault-1.vault-internal:8200"), redirectsTo(toActive), true, "redirects sys/metrics to"},
		"it redirects to a name":     {refuses, redirectsTo("https://vault.example.com"), false, ""},
		"both redirect to a name":    {redirectsTo("https://vault.example.com"), redirectsTo("https://vault.example.com"), true, "redirects sys/metrics to https://vault.example.com/v1/sys/metrics (status 307), which is not another Vault pod"},
		"a name, and it is open":     {opens("sys/metrics"), redirectsTo("https://vault.example.com"), false, "pod vault-0 serves sys/metrics without a token (status 200"},
		"the active is sealed":       {status(http.StatusServiceUnavailable), redirectsTo(toActive), true, "with status 503, expected 403"},
		"the standby is unreachable": {refuses, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, true, "sending pod vault-1 a request for sys/metrics without a token"},
	} {
		responses, err := twoPods(t, c.active, c.standby).requestAll(t.Context())
		requestFailed := err != nil
		if err == nil {
			err = match(t, responses, beDenied(new(conformance.Case)))
		}
		if (c.want == "") != (err == nil) || err != nil && !strings.Contains(err.Error(), c.want) || (requestFailed || errors.Is(err, errNoEvidence)) != c.silent {
			t.Errorf("%s: error %v, want %q, silent %t", name, err, c.want, c.silent)
		}
	}
}

// TestRedirectKeepsThePath verifies that the active pod gets one request with the original path and query.
func TestRedirectKeepsThePath(t *testing.T) {
	var requested []string
	a := twoPods(t, func(w http.ResponseWriter, r *http.Request) {
		requested = append(requested, r.URL.RequestURI())
		if r.Header.Get("X-Vault-Token") != "" {
			t.Error("a token was sent")
		}
		w.WriteHeader(http.StatusForbidden)
	}, redirectsTo("https://vault-0:8200"))
	for _, path := range guarded {
		requested = nil
		response, err := a.request(t.Context(), "vault-1", path)
		if err != nil || response.code != http.StatusForbidden || len(response.via) != 2 || len(requested) != 1 || requested[0] != "/v1/"+path {
			t.Errorf("%s: response %+v, error %v, the active pod received %v", path, response, err, requested)
		}
	}
}

// TestTransientErrorsAreRetried verifies that a denial after transient errors counts.
func TestTransientErrorsAreRetried(t *testing.T) {
	requested := 0
	a := twoPods(t, func(w http.ResponseWriter, _ *http.Request) {
		if requested++; requested < 3 {
			w.WriteHeader(http.StatusInternalServerError)
			return
		}
		w.WriteHeader(http.StatusForbidden)
	}, nil)
	a.until = time.Now().Add(time.Minute)
	if response, err := a.request(t.Context(), "vault-0", "sys/metrics"); err != nil || response.code != http.StatusForbidden {
		t.Errorf("response %+v, error %v, want 403", response, err)
	}
}

func TestPodAt(t *testing.T) {
	pods := []corev1.Pod{
		{Name: "vault-0", Status: corev1.PodStatus{PodIP: "10.244.1.3", PodIPs: []corev1.PodIP{{IP: "10.244.1.3"}, {IP: "fd00::3"}}}},
		{Name: "vault-10"},
	}
	for host, want := range map[string]string{
		"vault-0": "vault-0", "vault-0.vault-internal.vault.svc.cluster.local": "vault-0", "vault-10.vault-internal": "vault-10",
		"10.244.1.3": "vault-0", "fd00:0::3": "vault-0", "10.244.1.30": "", "vault-1": "", "vault.example.com": "", "": "",
	} {
		if got := podAt(pods, host); got != want {
			t.Errorf("%q is pod %q, want %q", host, got, want)
		}
	}
}

func TestDebugSettingsMustBeDisabled(t *testing.T) {
	for name, c := range map[string]struct {
		text string
		want string
	}{
		"ours":        {"raw_storage_endpoint   = false\nintrospection_endpoint = false\n", ""},
		"by default":  {"ui = false\n# raw_storage_endpoint = true\n", ""},
		"raw":         {"  raw_storage_endpoint = true\n", "vault.hcl: raw_storage_endpoint is enabled"},
		"as a string": {`introspection_endpoint = "true"`, "vault.hcl: introspection_endpoint is enabled"},
		"JSON":        {`{"ui":false,"raw_storage_endpoint":true}`, "raw_storage_endpoint is enabled"},
		"twice":       {"raw_storage_endpoint = true\nraw_storage_endpoint = false\n", "raw_storage_endpoint is enabled"},
		"nonsense":    {"raw_storage_endpoint = yes\n", "raw_storage_endpoint is enabled"},
	} {
		err := endpointsDisabled(configuredEndpoints(map[string]string{"vault-config/vault.hcl": c.text}))
		testutil.WantError(t, name, err, c.want)
	}
	if err := endpointsDisabled(map[endpointSetting]bool{{"sys/config/state/sanitized", "raw_storage_endpoint"}: true}); err == nil {
		t.Error("the setting that Vault reports went unnoticed")
	}
}

// Each connection costs a port-forward and a TLS handshake.
func TestDeniedAndRedirectedRequestsShareAConnection(t *testing.T) {
	var connections sync.Map
	withBody := func(handler http.HandlerFunc) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			connections.Store(r.RemoteAddr, true)
			handler(w, r)
			_, _ = io.WriteString(w, `{"errors": ["permission denied"]}`)
		}
	}
	a := twoPods(t, withBody(status(http.StatusForbidden)), withBody(redirectsTo("https://vault-0:8200")))
	for _, path := range guarded {
		if _, err := a.request(t.Context(), "vault-1", path); err != nil {
			t.Fatal(err)
		}
	}
	opened := 0
	for range connections.Range {
		opened++
	}
	// The transport opens another connection if a busy machine delays the return of the last one.
	if opened >= len(guarded) {
		t.Errorf("%d requests opened %d connections", 2*len(guarded), opened)
	}
}
