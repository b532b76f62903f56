package isolation

import (
	"encoding/json"
	"errors"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess/assesstest"
)

func TestOpenRoleInAChildNamespace(t *testing.T) {
	type data = map[string]any
	responses := map[string]data{
		"sys/namespaces":                {"keys": []string{"team/"}},
		"sys/auth":                      {},
		"team/sys/auth":                 {"k8s/": data{"type": "kubernetes"}},
		"team/sys/mounts":               {},
		"team/auth/k8s/role":            {"keys": []string{"app", "open"}},
		"team/auth/k8s/role/app":        {"bound_service_account_names": []string{"app"}, "bound_service_account_namespaces": []string{"app"}},
		"team/auth/k8s/role/open":       {"bound_service_account_names": []string{"*"}, "bound_service_account_namespaces": []string{"*"}, "token_policies": []string{"admin"}},
		"team/sys/policies/acl/admin":   {"policy": allow("*", allCapabilities...)},
		"team/sys/policies/acl/default": {"policy": ""},
	}
	const open = "namespace team/: role auth/k8s/role/open accepts any service account"
	for _, c := range []struct {
		path         string
		status       int
		failure, gap string
		child        bool
	}{
		{failure: open},
		{"sys/auth", http.StatusForbidden, open, "reading sys/auth", false},
		{"team/auth/k8s/role/app", http.StatusInternalServerError, open, "reading auth/k8s/role/app", false},
		{"sys/namespaces", http.StatusForbidden, "", "listing sys/namespaces", true},
		{"team/sys/mounts", http.StatusForbidden, open, "", false},
		{"team/sys/mounts", http.StatusInternalServerError, open, "sys/mounts", false},
		{"team/sys/auth", http.StatusForbidden, "", "reading sys/auth", true},
		{"team/sys/policies/acl/admin", http.StatusInternalServerError, "", "reading sys/policies/acl/admin", false},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch path := r.Header.Get(api.NamespaceHeaderName) + strings.Trim(strings.TrimPrefix(r.URL.Path, "/v1"), "/"); {
			case path == c.path:
				w.WriteHeader(c.status)
			case responses[path] == nil:
				w.WriteHeader(http.StatusNotFound)
			default:
				_ = json.NewEncoder(w).Encode(data{"data": responses[path]})
			}
		}))
		client, err := api.NewClient(&api.Config{Address: server.URL})
		if err != nil {
			t.Fatal(err)
		}
		result, _ := searchOpenRoles(t.Context(), client, rand.New(rand.NewPCG(1, 1)), true)
		server.Close()
		var gaps []string
		for _, gap := range result.Gaps {
			if gaps = append(gaps, gap.Err.Error()); errors.Is(gap.Err, conformance.ErrChildNamespace) != c.child {
				t.Errorf("%s: %v is excused in an audit: %t", c.path, gap.Err, !c.child)
			}
		}
		wantOne(t, c.path+": failures", assesstest.Defects(result), c.failure)
		wantOne(t, c.path+": gaps", gaps, c.gap)
	}
}
