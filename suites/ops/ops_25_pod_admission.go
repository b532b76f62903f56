package ops

import (
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/restart"
)

var ops25 = conformance.Check{
	ID: "OPS-25", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "the API server would admit a new Vault pod",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Gate:      conformance.GateAlways,
	Assertion: "the API server would admit a new pod from the current pod template",
	Source:    "Kubernetes documentation, Pod Security Admission and Resource Quotas: a new restriction does not affect pods that already run",
	Observe: "sends the unmodified pod template through admission with a server-side dry run, which creates nothing; evaluates ResourceQuotas without the pod that is replaced. " +
		"The dry run is sent as the kubeconfig user, so a policy can decide differently for the StatefulSet " +
		"controller",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "The API server would reject a new Vault pod",
		Impact:  "A pod that is deleted or evicted is not recreated.",
		Fix:     "Change the pod template so that it satisfies the reported policy or quota, or exempt Vault from it, before any pod is deleted.",
	},
}

var _ = conformance.Assert(ops25, conformance.Conformance, restart.PodIsAdmitted)
