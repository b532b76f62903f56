package fault

import (
	"encoding/json"
	"os"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
)

// The package of release 86b15dfc wrote the journals. Each has one open entry, which identifies Vault's workload.
func TestReleasedJournalIdentifiesItsWorkload(t *testing.T) {
	const uid = "5f0c7a52-3d1e-4b8a-9c64-2e7b1f0a9d33"
	for _, kind := range []string{"statefulset", "deployment"} {
		t.Run(kind, func(t *testing.T) {
			g, path := NewWithT(t), "testdata/86b15dfc/"+kind+".ndjson"
			open := openEntries(t, path)
			g.Expect(open).To(HaveLen(1))
			released, err := os.ReadFile(path)
			g.Expect(err).NotTo(HaveOccurred())
			g.Expect(json.Marshal(open[0])).To(MatchJSON(released))

			same := &recovery{client: clusterWithWorkload(uid), entry: open[0]}
			g.Expect(same.proveVault(t.Context(), "a role", "")).To(Succeed())
			recreated := &recovery{client: clusterWithWorkload("recreated"), entry: open[0]}
			g.Expect(recreated.proveVault(t.Context(), "a role", "")).To(BeAssignableToTypeOf(&owned.Kept{}))
		})
	}
}
