//go:build e2e

package check

import (
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
)

// TestNextStart changes what only a restart would load, on a Vault whose configuration an init container writes.
func TestNextStart(t *testing.T) {
	g, ctx := NewWithT(t), t.Context()
	vault := deployOnePod(t, shape.Shape{Name: "next-start", Storage: shape.Raft, TLS: true, InitConfig: true})
	r, err := upgrade.Check(ctx, vault, upgrade.Options{To: images.PortableVault, TestPod: true})
	harness.Must(t, err)
	g.Expect(r.Report().Answer()).To(Equal(report.Go), "%+v", r)
	g.Expect(r.TestPod.Taken).NotTo(BeZero())
	g.Expect(r.TestPod.Replaced).To(ContainElement(ContainSubstring("VAULT_TOKEN")), "the test pod must not get the seal's token")

	configure(t, vault, strings.NewReplacer("/vault/data", "/vault/data/new", `"autounseal"`, `"other"`).Replace)
	r, err = upgrade.Check(ctx, vault, upgrade.Options{To: images.PortableVault})
	harness.Must(t, err)
	g.Expect(r.Report().Answer()).To(Equal(report.No))
	g.Expect(r.Report().Checks).To(ContainElement(HaveField("Findings", ContainElements(
		HaveField("Cause", "next-start/storage-path-changed"), HaveField("Cause", "next-start/setting-changed/key_name"),
	))))
}
