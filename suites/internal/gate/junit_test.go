package gate

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy"
)

func TestEachFindingIsInTheJUnitFileOfOneStep(t *testing.T) {
	const noFile = -1
	broken := []vaultcopy.Hit{{Where: "GET kv/app", What: "403"}}
	for name, c := range map[string]struct {
		change           func(*cluster)
		check, rehearsal int
	}{
		"healthy":                  {func(*cluster) {}, 0, 0},
		"clients break":            {func(c *cluster) { c.affectedBy(upgrade.EffectClients) }, 1, 0},
		"Vault does not start":     {func(c *cluster) { c.affectedBy(upgrade.EffectStart) }, 1, noFile},
		"a request breaks":         {func(c *cluster) { c.rehearsed.New.Refused = broken }, 0, 1},
		"the rehearsal cannot run": {func(c *cluster) { c.preflightErr = errors.New("denied") }, 0, 1},
		"no Vault is found":        {func(c *cluster) { c.findErr = errors.New("no Vault") }, 1, noFile},
		"the cluster fails":        {func(c *cluster) { c.rehearseErr = vaultcopy.ErrCluster }, 1, noFile},
	} {
		t.Run(name, func(t *testing.T) {
			g, vault, artifacts := NewWithT(t), healthy(), t.TempDir()
			c.change(vault)
			g.Expect(vault.gate(t.Context(), Options{}).Write(artifacts)).To(Succeed())
			findings := func(file string) int {
				text, err := os.ReadFile(filepath.Join(artifacts, report.LatestUpgrade, file))
				if err != nil {
					return noFile
				}
				return len(regexp.MustCompile(`<(failure|error) `).FindAll(text, -1))
			}
			g.Expect(findings("upgrade-check.xml")).To(Equal(c.check))
			g.Expect(findings("upgrade-rehearse.xml")).To(Equal(c.rehearsal))
			g.Expect(findings(report.JUnitFile)).To(Equal(c.check + max(c.rehearsal, 0)))
		})
	}
}
