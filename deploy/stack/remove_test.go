package stack

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// cluster is a fake API server with one namespace.
type cluster struct {
	label string // of the namespace, as a JSON object
	gone  bool
	other bool // it contains another client's Secret
}

func (c *cluster) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	answer := func(format string, args ...any) { _, _ = fmt.Fprintf(w, format, args...) }
	switch {
	case r.URL.Path == "/api":
		answer(`{"kind":"APIVersions","versions":["v1"]}`)
	case r.URL.Path == "/apis":
		answer(`{"kind":"APIGroupList","apiVersion":"v1","groups":[]}`)
	case r.URL.Path == "/api/v1":
		answer(`{"kind":"APIResourceList","groupVersion":"v1","resources":[{"name":"namespaces","kind":"Namespace","verbs":["get","delete"]},
			{"name":"secrets","kind":"Secret","namespaced":true,"verbs":["list","delete"]}]}`)
	case r.URL.Path == "/api/v1/namespaces/vault/secrets" && c.other:
		answer(`{"kind":"SecretList","apiVersion":"v1","items":[{"metadata":{"name":"theirs","namespace":"vault"}}]}`)
	case r.URL.Path != "/api/v1/namespaces/vault" || c.gone:
		w.WriteHeader(http.StatusNotFound)
		answer(`{"kind":"Status","apiVersion":"v1","status":"Failure","reason":"NotFound","code":404}`)
	case r.Method == http.MethodDelete:
		c.gone = true
		answer(`{"kind":"Status","apiVersion":"v1","status":"Success"}`)
	default:
		answer(`{"kind":"Namespace","apiVersion":"v1","metadata":{"name":"vault","uid":"a","labels":%s}}`, c.label)
	}
}

func TestRemoveDeletesOnlyAManagedNamespace(t *testing.T) {
	for label, gone := range map[string]bool{
		`{"` + kube.ManagedByLabel + `":"` + kube.ManagedBy + `"}`: true,
		`{}`: false,
	} {
		c := &cluster{label: label}
		server := httptest.NewServer(c)
		if err := Remove(t.Context(), &rest.Config{Host: server.URL}, "vault"); err != nil || c.gone != gone {
			t.Errorf("a namespace labeled %s was deleted: %t (%v), want %t", label, c.gone, err, gone)
		}
		if err := Remove(t.Context(), &rest.Config{Host: server.URL}, "absent"); err != nil {
			t.Errorf("removing a missing namespace: %v", err)
		}
		server.Close()
	}
}

func TestRemoveKeepsANamespaceWithOtherObjects(t *testing.T) {
	c := &cluster{label: `{"` + kube.ManagedByLabel + `":"` + kube.ManagedBy + `"}`, other: true}
	server := httptest.NewServer(c)
	defer server.Close()
	if err := Remove(t.Context(), &rest.Config{Host: server.URL}, "vault"); err != nil {
		t.Fatal(err)
	}
	if c.gone {
		t.Error("the namespace was deleted with another client's Secret")
	}
}
