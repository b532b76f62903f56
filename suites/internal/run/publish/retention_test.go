package publish

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
)

func TestKeepAppliesToOneJobAndVault(t *testing.T) {
	const audit, gate = "20270110t000000-abcd", "upgrade-gate-20270110t000000-abcd"
	for name, c := range map[string]struct {
		own, old, profile, cluster, namespace string
		dropped                               bool
	}{
		"the same":             {audit, "20270101t000000-0001", "audit", "prod", "vault", true},
		"no Vault was found":   {audit, "20270101t000000-0001", "audit", "prod", "", true},
		"another job":          {audit, "20270101t000000-0001", "failover", "prod", "vault", false},
		"another cluster":      {audit, "20270101t000000-0001", "audit", "staging", "vault", false},
		"another namespace":    {audit, "20270101t000000-0001", "audit", "prod", "keys", false},
		"a later run":          {audit, "20270111t000000-0001", "audit", "prod", "vault", false},
		"another version":      {gate, "upgrade-gate-20270101t000000-0001", "other", "prod", "vault", true},
		"an ID without suffix": {gate, "upgrade-gate-20270101t000000", "other", "prod", "vault", true},
		"another Vault's gate": {gate, "upgrade-gate-20270101t000000-0001", "other", "staging", "vault", false},
	} {
		t.Run(name, func(t *testing.T) {
			g, outputs := NewWithT(t), Outputs{Artifacts: t.TempDir(), Keep: 1, NoSummary: true}
			dir := filepath.Join(outputs.Artifacts, c.old)
			old := &report.Report{RunID: c.old, Profile: c.profile, Target: report.Target{Cluster: c.cluster, Namespace: c.namespace}}
			report.Judge(old, nil)
			g.Expect(os.Mkdir(dir, 0o700)).To(Succeed())
			g.Expect(report.Write(dir, old, nil)).To(Succeed())
			g.Expect(os.WriteFile(filepath.Join(dir, conformance.TimelineFile), nil, 0o600)).To(Succeed())

			own := &report.Report{
				RunID: c.own, Profile: "audit", Target: report.Target{Cluster: "prod", Namespace: "vault"},
				Started: time.Date(2027, 1, 10, 0, 0, 0, 0, time.UTC),
			}
			g.Expect(outputs.Publish(t.Context(), Result{Report: own})).To(Succeed())
			g.Expect(exists(dir, report.JSONFile)).To(Equal(!c.dropped))
		})
	}
}
