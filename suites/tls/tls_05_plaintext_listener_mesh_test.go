package tls

import (
	"errors"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

func TestRefusedByMesh(t *testing.T) {
	pods := schema.GroupResource{Resource: "pods"}
	away := apierrors.NewServiceUnavailable("the server is currently unable to handle the request")
	for name, c := range map[string]struct {
		body string
		err  error
		want string
	}{
		"Vault answers":           {`{"initialized": true, "sealed": false}`, nil, "the service mesh istio allows it from outside the mesh"},
		"the connection is cut":   {"error trying to reach service: read tcp 10.0.0.1:1->10.0.0.2:8200: read: connection reset by peer", away, ""},
		"nothing comes back":      {"error trying to reach service: EOF", away, ""},
		"refused by the proxy":    {"", apierrors.NewForbidden(pods, "vault-0", errors.New("unauthenticated")), ""},
		"timeout":                 {"error trying to reach service: dial tcp 10.0.0.2:8200: i/o timeout", away, "received no response"},
		"another server responds": {"hello", nil, "received no response"},
	} {
		err := mismatch(t, proxied{response{body: c.body}, c.err}, beRejectedByMesh(&conformance.Case{}, "istio", "vault-0", 8200))
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}
