package size

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/report"
)

const metrics = `# TYPE vault_vault_0_expire_num_leases gauge
vault_vault_0_expire_num_leases 2e+06
# TYPE vault_vault_0_expire_num_irrevocable_leases gauge
vault_vault_0_expire_num_irrevocable_leases 7
# TYPE vault_token_count gauge
vault_token_count{namespace="root"} 1e+06
# TYPE vault_token_count_by_ttl gauge
vault_token_count_by_ttl{creation_ttl="1h"} 1e+06
# TYPE vault_identity_entity_alias_count gauge
vault_identity_entity_alias_count{mount_point="auth/a/"} 3
vault_identity_entity_alias_count{mount_point="auth/b/"} 4
`

func TestLargeVaultIsCountedByItsGauges(t *testing.T) {
	g := NewWithT(t)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/v1/sys/metrics":
			_, _ = io.WriteString(w, metrics)
		case "/v1/auth/token/accessors":
			t.Error("a million tokens were listed")
		default:
			http.Error(w, `{"errors":["permission denied"]}`, http.StatusForbidden)
		}
	}))
	defer server.Close()
	client, err := api.NewClient(&api.Config{Address: server.URL})
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(Read(t.Context(), client)).To(Equal(report.Size{
		Counts: map[report.Quantity]int64{report.Leases: 2e6, report.Tokens: 1e6, report.Aliases: 7},
	}))
}
