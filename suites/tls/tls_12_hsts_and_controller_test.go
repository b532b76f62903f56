package tls

import (
	"crypto/tls"
	"io"
	"net/http"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestStrict(t *testing.T) {
	for value, want := range map[string]string{
		"max-age=31536000; includeSubDomains": "",
		`MAX-AGE="31536000"`:                  "",
		"":                                    "expected a max-age",
		"max-age=0":                           "expires too soon",
		"max-age=3600":                        "expires too soon",
		"includeSubDomains":                   "expected a max-age",
		"max-age=99999999999999999999999":     "expires too soon",
	} {
		header := http.Header{}
		header.Set("Strict-Transport-Security", value)
		testutil.WantError(t, value, strict("vault-0", header), want)
	}
	vault, _ := fakeVault(t, publicHost)
	var got response
	_, err := handshake(t.Context(), vault, unverified(publicHost), func(conn *tls.Conn) error {
		var err error
		got, err = roundTrip(conn, "GET / HTTP/1.0\r\nHost: vault\r\n\r\n")
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	testutil.WantError(t, "a server that sends it", strict("vault-0", got.header), "")
}

// A platform's router cannot be inspected. That is acceptable unless it terminates TLS or holds a key.
func TestControllersThatCannotBeInspected(t *testing.T) {
	r := &conformance.Case{Log: timeline.New(io.Discard)}
	for name, c := range map[string]struct {
		edit   func(*ingress.Route)
		judged bool
	}{
		"of the platform":              {func(*ingress.Route) {}, true},
		"of the platform, ends TLS":    {func(d *ingress.Route) { d.Passthrough = false }, false},
		"of the platform, with a key":  {func(d *ingress.Route) { d.Secrets = []string{"web/edge"} }, false},
		"of a kind whose pods we know": {func(d *ingress.Route) { d.Foreign = false }, false},
		"named by the target file":     {func(d *ingress.Route) { *d = ingress.Told(publicHost, "192.0.2.9") }, true},
		"pods found, unknown image": {func(d *ingress.Route) {
			d.Pods = []corev1.Pod{{Spec: corev1.PodSpec{Containers: []corev1.Container{{Image: "registry.example.org/edge@sha256:0123"}}}}}
		}, true},
		"pods found, known image": {func(d *ingress.Route) {
			d.Pods = []corev1.Pod{{Spec: corev1.PodSpec{Containers: []corev1.Container{{Image: "traefik:3.6"}}}}}
		}, true},
	} {
		d, _ := routeThrough(nil)
		d.Foreign = true
		c.edit(&d)
		err := mismatch(t, d, haveMaintainedController(r))
		if (err == nil) != c.judged {
			t.Errorf("%s: %v, want a pass: %t", name, err, c.judged)
		}
		if err != nil && (conformance.IsFailure(err) || !strings.Contains(err.Error(), "grant the kubeconfig user permission to list pods")) {
			t.Errorf("%s: %v, want an inconclusive result that names the fix", name, err)
		}
	}
}

func TestMaintained(t *testing.T) {
	for image, c := range map[string]struct {
		known bool
		want  string
	}{
		"traefik:v3.6.12":                                              {true, ""},
		"docker.io/library/traefik:3.6":                                {true, ""},
		"traefik:v2.11.0":                                              {true, "no longer receive security fixes"},
		"rancher/mirrored-library-traefik:3.7.4":                       {true, ""}, // k3s
		"rancher/mirrored-library-traefik:2.11.0":                      {true, "no longer receive security fixes"},
		"traefik:v1.7":                                                 {true, "no longer receive security fixes"},
		"traefik@sha256:0123":                                          {false, ""},
		"traefik:latest":                                               {false, ""},
		"registry.k8s.io/ingress-nginx/controller:v1.15":               {true, "retired in March 2026"},
		"registry.k8s.io/ingress-nginx/controller:v1.15.1@sha256:0123": {true, "retired in March 2026"},
		"registry.example.org:5000/mirror/traefik:v3.7.0":              {true, ""},
		"example.org/own/proxy:v1":                                     {false, ""},
	} {
		known, err := maintained(&corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Image: image}}}})
		testutil.WantError(t, image, err, c.want)
		if known != c.known {
			t.Errorf("%s: known %t, want %t", image, known, c.known)
		}
	}
}
