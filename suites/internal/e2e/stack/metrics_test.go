//go:build e2e

package e2e

import (
	"slices"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/deploy/monitoring"
	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testalerts"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/sidecar"
)

// afterAnEvent are the metrics that have no series until their first event. Package bootstrap/status tests them.
var afterAnEvent = []string{
	"vaultproof_custody_errors_total", "vaultproof_label_errors_total", "vaultproof_label_repairs_total",
	"vaultproof_last_unseal_seconds", "vaultproof_warning",
}

// The sidecar omits a metric that it cannot measure, for example without a volume mount.
func TestSidecarExportsTheMetricsOfTheAlertRules(t *testing.T) {
	vault, err := target.Find(t.Context(), harness.Config(t), target.Options{Namespace: stack.DefaultNamespace})
	harness.Must(t, err)
	port, err := vault.SidecarPort(t.Context())
	harness.Must(t, err)
	text, err := monitoring.Rules()
	harness.Must(t, err)
	names := slices.DeleteFunc(testalerts.Parse(t, text).Metrics(), func(name string) bool {
		return !strings.HasPrefix(name, "vaultproof_") || slices.Contains(afterAnEvent, name)
	})
	NewWithT(t).Eventually(func(g Gomega) {
		active, err := vault.Active(t.Context())
		g.Expect(err).NotTo(HaveOccurred())
		metrics, err := sidecar.Get(t.Context(), vault, active.Pod.Name, port, "/metrics")
		g.Expect(err).NotTo(HaveOccurred())
		for _, name := range names {
			g.Expect(string(metrics)).To(ContainSubstring("# TYPE " + name + " "))
		}
	}, time.Minute, time.Second).Should(Succeed())
}
