package ops

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/ceremony/vaulttest"
	"github.com/vaultproof/vaultproof/suites/internal/assess/assesstest"
)

func TestNoIrrevocableLeasesInARealVault(t *testing.T) {
	counts, err := irrevocableLeases(t.Context(), vaulttest.Start(t).Root())
	if err != nil {
		t.Fatal(err)
	}
	assesstest.Want(t, evaluateIrrevocableLeases(counts), "", "")
}

// A real Vault retries a revocation for minutes before it gives up.
func TestIrrevocableLeasesAreNamedByMount(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/v1/sys/leases/count":
			fmt.Fprint(w, `{"data": {"lease_count": 7, "counts": {"database_1": 5, "aws_2": 2}}}`)
		case "/v1/sys/mounts":
			fmt.Fprint(w, `{"data": {"db/": {"accessor": "database_1"}}}`)
		default:
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	defer server.Close()
	client, err := api.NewClient(&api.Config{Address: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	counts, err := irrevocableLeases(t.Context(), client)
	if err != nil {
		t.Fatal(err)
	}
	assesstest.Want(t, evaluateIrrevocableLeases(counts), "7 irrevocable leases (5 at db/, 2 at aws_2)", "")
}
