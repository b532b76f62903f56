package portforward

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
)

func TestADeniedPortForwardIsForbidden(t *testing.T) {
	for body, want := range map[string]string{
		`{"kind": "Status", "message": "cannot create pods/portforward"}`: "cannot create pods/portforward",
		"<html>denied by a proxy</html>":                                  "403 Forbidden",
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusForbidden)
			_, _ = io.WriteString(w, body)
		}))
		t.Cleanup(server.Close)
		config := &rest.Config{Host: server.URL}
		_, err := Dial(t.Context(), config, kubernetes.NewForConfigOrDie(config), "ingress", "traefik-0", 8443)
		if !apierrors.IsForbidden(err) || !strings.HasSuffix(err.Error(), "ingress/traefik-0: "+want) {
			t.Errorf("got %v, want a Forbidden error that ends with %q", err, want)
		}
	}
}
