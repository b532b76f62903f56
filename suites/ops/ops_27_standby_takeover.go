package ops

import (
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/restart"
)

var ops27 = conformance.Check{
	ID: "OPS-27", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly, Needs: conformance.NeedStandby,
	Title:     "every standby has what it needs to become active",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Gate:      conformance.GateFaults,
	Assertion: "every standby has what it needs to become active: writable audit files, the plugin binaries, a Raft vote, and the seal and version of the active pod",
	Source:    "Vault documentation, Audit devices and Plugin management: every node needs the audit file's path and the plugin binaries",
	Observe: "reads sys/audit and sys/plugins/catalog, and tests in each standby, without writing, that the audit files are writable and the binaries have the registered SHA-256; compares each standby's seal, version and configuration with the active pod's; reads the voters from the Raft configuration. " +
		"A new standby has 15 minutes to become a voter",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "A standby lacks something that it needs to become active",
		Impact:  "The next failover fails, or the new active pod runs without an audit device or a plugin.",
		Fix:     "Provide audit directories and plugin binaries through the pod template, so that every pod has them, and replace the standbys that differ from the active pod.",
	},
}

var _ = conformance.Assert(ops27, conformance.Conformance, restart.StandbysCanLead)
