package ops

import (
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/english"
	"github.com/vaultproof/vaultproof/suites/internal/nextstart"
)

var ops27 = conformance.Check{
	ID: "OPS-27", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly, Needs: conformance.NeedStandby,
	Title:     "every standby has what it needs to become active",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Gate:      conformance.GateFaults,
	Assertion: "every standby has what it needs to become active: writable audit files, the plugin binaries, a Raft vote, and the seal and version of the active pod",
	Source:    "Vault documentation, Audit devices and Plugin management: every node needs the audit file's path and the plugin binaries",
	Observe:   "reads sys/audit and sys/plugins/catalog, and tests in each standby, without writing, that the audit files are writable and the binaries have the registered SHA-256; compares each standby's seal, version and configuration with the active pod's; reads the voters from the Raft configuration",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "A standby lacks something that it needs to become active",
		Impact:  "The next failover fails, or the new active pod runs without an audit device or a plugin.",
		Fix:     "Provide audit directories and plugin binaries through the pod template, so that every pod has them, and replace the standbys that differ from the active pod.",
	},
}

var _ = conformance.Assert(ops27, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	var found nextstart.Report
	defects := inspectNextRestart(ctx, r, func(next nextRestart) nextstart.Report {
		found = next.CheckTakeover(ctx, next.live, next.plugins(ctx, r), next.read, time.Now())
		return found
	})
	g.Expect(defects).To(haveNoRestartDefects(r))
	switch {
	case len(found.Confirmed) == 0:
		return r.NotApplicable("no standby is unsealed and eligible to become active")
	case len(found.Confirmed) < r.Target.Replicas-1:
		r.PassesAs("nothing keeps %s from becoming active", english.List(found.Confirmed))
	}
	return nil
})
