package ops

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess/assesstest"
)

func TestNoIrrevocableLeasesInARealVault(t *testing.T) {
	counts, err := irrevocableLeases(t.Context(), testvault.Start(t).Root())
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

// Vault 1.21.4 responds like this while it retries a revocation.
func TestOverdueLeases(t *testing.T) {
	for name, c := range map[string]struct {
		ttl, irrevocable int64
		defect, warning  string
	}{
		"valid":           {ttl: 60},
		"just expired":    {ttl: -1},
		"late":            {ttl: -30, warning: "2 leases at db/"},
		"stuck":           {ttl: -300, defect: "2 leases at db/"},
		"already counted": {ttl: -3000, irrevocable: 2},
	} {
		t.Run(name, func(t *testing.T) {
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				switch r.URL.Path {
				case "/v1/sys/mounts":
					fmt.Fprint(w, `{"data": {"db/": {"type": "database"}}}`)
				case "/v1/sys/leases/lookup":
					fmt.Fprintf(w, `{"data": {"issue_time": "2026-01-01T00:00:00Z", "ttl": %d}}`, c.ttl)
				default:
					fmt.Fprint(w, `{"data": {"keys": ["a", "b"]}}`)
				}
			}))
			defer server.Close()
			client, err := api.NewClient(&api.Config{Address: server.URL})
			if err != nil {
				t.Fatal(err)
			}
			var result assess.Result
			if err := findOverdueLeases(t.Context(), client, nil, map[string]int64{"db/": c.irrevocable}, &result); err != nil {
				t.Fatal(err)
			}
			assesstest.Want(t, result, c.defect, c.warning)
		})
	}
}
