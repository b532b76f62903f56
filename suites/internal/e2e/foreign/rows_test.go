package e2e

import (
	"github.com/vaultproof/vaultproof/suites/internal/e2e/expect"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/thirdparty"
)

// row is a setup, and the checks that distinguish it.
type row struct {
	setup thirdparty.Setup
	// findings are accepted for the run.
	findings []expect.Result
	// passing are the checks that must pass, inapplicable those that must not apply, and quiet those that may do either.
	passing, inapplicable, quiet string
	// entire runs the entire profile any, instead of only those checks and the findings.
	entire bool
}

var rows = []row{
	{
		// A single pod needs no spreading, has no disruption budget or Role, and never redirects.
		// The run recognizes a test Vault on its own kind cluster, whose lack of a backup is only a warning.
		setup: thirdparty.Standalone, entire: true, passing: "RES-14", quiet: "ACT-01 BOOT-01 OPS-36 RES-03",
		findings: []expect.Result{
			expect.Fails("ACT-03", "service-publishes-unready-pods").On("Service vault"),
			expect.Fails("ISO-04", "unrestricted-pods-admitted"),
			expect.Fails("ISO-05", "no-network-policy"),
			expect.Fails("ISO-06", "no-network-policy"),
			expect.Fails("ISO-08", expect.Other), // nothing limits core dumps
			expect.Fails("OPS-02", "no-audit-device").Formerly(expect.Other),
			expect.Fails("TLS-08", "verification-skipped/readinessProbe"),
		},
	},
	{
		// The test shapes covers the restarts and the faults of three pods.
		setup: thirdparty.Setup{
			Name: "balancer", Replicas: 3, Storage: shape.Raft,
			Change: func(s *shape.Shape) { s.LoadBalancer, s.NodeIDs = true, false },
		},
		passing: "ACT-01 ACT-02 BOOT-01 ISO-01 ISO-02 OPS-05 OPS-06 OPS-09 OPS-10 OPS-11 OPS-20 TLS-05 TLS-06 TLS-09",
		quiet:   "OPS-22 OPS-24 OPS-26 OPS-27",
		// A load balancer that passes TLS through is not an ingress, unless the target file names it.
		inapplicable: "TLS-01 TLS-02 TLS-03 TLS-04",
		findings: []expect.Result{
			expect.Fails("ACT-03", "service-publishes-unready-pods").On("Service vault-active"),
			expect.Fails("ISO-03", "no-zone-spread"),
			expect.Fails("ISO-07", "excessive-rbac-permissions"),
			expect.Fails("ISO-09", "pdb-keeps-unhealthy-pods").On("PodDisruptionBudget vault"),
			expect.Fails("TLS-07", expect.Other), // clients are redirected to pod IPs, which are not in the certificate
		},
	},
	{
		// The row external of the test shapes has no active label.
		setup: thirdparty.Setup{
			Name: "postgresql", Replicas: 3, Storage: shape.PostgreSQL,
			// Vault keeps two connections otherwise, and opens a new one for most requests.
			Edit: func(v *shape.Vault) error {
				return v.EditConfig("ha_enabled", "max_idle_connections = \"32\"\n  ha_enabled")
			},
		},
		passing: "ACT-01 ACT-02 RES-01 RES-10", quiet: "ACT-04 BOOT-01 OPS-10 OPS-11 OPS-20 OPS-21",
	},
}
