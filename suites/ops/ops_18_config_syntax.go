package ops

import (
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/restart"
)

var ops18 = conformance.Check{
	ID: "OPS-18", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "the configuration will load at the next start",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Gate:      conformance.GateAlways,
	Assertion: "Vault's current configuration will load at the next start, and a restart keeps the image, storage, seal, listener and Raft identity that the pods run with",
	Source:    "hashicorp/vault#31634: both a chart and its user set disable_mlock, and the next restart failed; devantler-tech/platform#1982: the ConfigMap named another storage than the pods ran on",
	Observe:   "parses the configuration and the variables of the pod template as Vault does, or the template that an init container writes the configuration from; applies Vault's startup rules for types, required settings, values and mlock; compares them with sys/seal-status, the Raft configuration, and the files and variables that the pods started with; compares each pod's image with that of its replacement and of the other pods",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "The configuration will break the next restart",
		Impact:  "Vault is running with the configuration that it loaded earlier. Any pod that restarts will fail to start, or start without its data or its clients.",
		Fix:     "Fix or revert the reported setting before any pod restarts. Changing the storage or the seal requires a migration.",
	},
}

var _ = conformance.Assert(ops18, conformance.Conformance, restart.ConfigLoads)

var _ = conformance.Lint(ops18, conformance.Static{
	Body: restart.LintConfig, Superseded: true, Remaining: "the differences from the running configuration",
	Settings: append([]string{
		"storage", "ha_storage", "listener", "seal", "service_registration", "retry_join", "node_id", "VAULT_RAFT_NODE_ID", "cluster_addr", "VAULT_CLUSTER_ADDR", "VAULT_DISABLE_MLOCK", "tls_cipher_suites",
		"accessModes", "runAsUser", "image", "HTTPS_PROXY", "HTTP_PROXY",
	}, nextstart.ValidatedSettings()...),
})
