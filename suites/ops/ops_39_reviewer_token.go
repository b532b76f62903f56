package ops

import (
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/clients"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/restart"
)

var ops39 = conformance.Check{
	ID: clients.ReviewerCheck, Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "a restart cannot end Kubernetes logins",
	NotIn:     conformance.ProfileAudit, // it restarts nothing, and OPS-28 warns about the token
	Gate:      conformance.GateUnlessAccepted,
	Assertion: "no Kubernetes auth mount of this cluster reviews logins with a stored token, which may be bound to a pod",
	Source:    "hashicorp/vault#11953: token_reviewer_jwt was bound to a Vault pod, and all logins failed after that pod was replaced",
	Observe:   "reads token_reviewer_jwt_set of each Kubernetes auth mount whose kubernetes_host may be this cluster",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "A restart may end all logins at a Kubernetes auth mount",
		Impact:  "Kubernetes rejects the token of a deleted pod, so Vault then refuses every login until an operator configures the mount again.",
		Fix:     clients.StoredReviewer.Fix,
		Example: clients.ReconfigureExample,
	},
}

var _ = conformance.Assert(ops39, conformance.Conformance, restart.LoginsSurvive)
