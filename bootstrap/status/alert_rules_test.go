package status

import (
	"context"
	"crypto/x509"
	"path/filepath"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/deploy/monitoring"
	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/testkit/testalerts"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// measuredVault implements the calls of a scrape.
type measuredVault struct {
	Vault
	Process
}

func (measuredVault) Certificate(context.Context) (*x509.Certificate, error) {
	return &x509.Certificate{}, nil
}

func (measuredVault) Memory() (used, limit float64, err error) { return 1, 2, nil }

// An alert whose metric does not exist never fires.
func TestEveryMetricOfTheAlertRulesIsExported(t *testing.T) {
	g, b, caFile := NewWithT(t), NewBoard("vault-0"), filepath.Join(t.TempDir(), "ca.crt")
	ca, err := issuer.NewCA("root", time.Hour)
	g.Expect(err).NotTo(HaveOccurred())
	testutil.WriteFile(t, caFile, string(ca.PEM()))
	b.WatchCA(caFile)
	b.Surround(Surroundings{Vault: measuredVault{}, Process: measuredVault{}, StorageDir: t.TempDir()})
	b.Set(Status{State: "serving", Answers: true, Role: "active", LastUnsealSeconds: 0.2}, false)
	b.SetLabels(map[string]string{"vault-active": "true"}, "")
	b.TokensLast(map[string]time.Time{"provisioner": time.Now()})
	b.Warn(SecondVault, "a clone serves")
	b.CustodyFailed("denied")
	b.LabelFailed("forbidden")
	b.LabelRepaired("vault-1")

	rules, err := monitoring.Rules()
	g.Expect(err).NotTo(HaveOccurred())
	exported := scrape(t, b)
	for _, name := range testalerts.Parse(t, rules).Metrics() {
		if strings.HasPrefix(name, "vaultproof_") {
			g.Expect(exported).To(HaveKey(name))
		}
	}
}
