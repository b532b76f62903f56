package walk

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestHasNamespaces(t *testing.T) {
	for _, c := range []struct {
		product, version string
		want             bool
	}{{"vault", "1.21.4", false}, {"vault", "1.21.4+ent", true}, {"openbao", "2.2.0", false}, {"openbao", "2.3.1", true}} {
		if got := HasNamespaces(target.Traits{Product: c.product, Version: c.version}); got != c.want {
			t.Errorf("%s %s: got %t", c.product, c.version, got)
		}
	}
}

func TestNamespacesStateTheirCoverage(t *testing.T) {
	tree := map[string][]string{"": {"a/", "denied/"}, "a/": {"b/"}, "a/b/": {"c/"}, "a/b/c/": {"too-deep/"}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch namespace := r.Header.Get(api.NamespaceHeaderName); {
		case namespace == "denied/":
			w.WriteHeader(http.StatusForbidden)
		case tree[namespace] == nil:
			w.WriteHeader(http.StatusNotFound)
		default:
			_ = json.NewEncoder(w).Encode(map[string]any{"data": map[string]any{"keys": tree[namespace]}})
		}
	}))
	defer server.Close()
	client, err := api.NewClient(&api.Config{Address: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	paths, coverage, err := Namespaces(t.Context(), client)
	if want := []string{"a/", "denied/", "a/b/", "a/b/c/"}; !slices.Equal(paths, want) || coverage.String() != "5 of 6 Vault namespaces" {
		t.Errorf("got %q and %s, want %q and 5 of 6", paths, coverage, want)
	}
	if !errors.Is(err, conformance.ErrChildNamespace) || !strings.Contains(err.Error(), "namespace denied/") {
		t.Errorf("got %v, want the denied namespace", err)
	}
}
