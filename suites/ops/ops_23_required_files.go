package ops

import (
	"context"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/restart"
)

var ops23 = conformance.Check{
	ID: "OPS-23", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "a restarted pod gets the files and volumes it needs",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Gate:      conformance.GateAlways,
	Assertion: "a restarted pod gets the files, variables, volumes and ServiceAccount that it needs, and a certificate that clients and peers accept",
	Source:    "hashicorp/vault-helm#448: the key in the TLS Secret did not match its certificate, which showed only at the next restart",
	Observe:   "follows the pod template to its Secrets, ConfigMaps, PVCs and ServiceAccount; loads the TLS files as Vault does, and compares the certificate with the one that the pods serve; looks for the binaries of external plugins",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "A restarted pod would lack a file or an object that it needs",
		Impact:  "Vault is running with what it loaded earlier. A pod that restarts fails to start, or its clients reject it.",
		Fix:     "Restore or correct the reported object before any pod restarts. Replace a certificate and its key together.",
		Example: `# Unlike a new Secret, a patch keeps the other entries, such as ca.crt.
kubectl --context CONTEXT create secret generic NAME --from-file=tls.crt --from-file=tls.key --dry-run=client -o yaml |
  kubectl --context CONTEXT patch secret -n NAMESPACE NAME --patch-file=/dev/stdin
`,
	},
}

var _ = conformance.Assert(ops23, conformance.Conformance, restart.FilesExist)

var _ = conformance.Lint(ops23, conformance.Static{
	Superseded: true, Remaining: "objects that are not in the manifests, and plugins",
	Body: restart.OfNextStart(func(ctx context.Context, next restart.Next) nextstart.Report {
		return next.CheckFiles(ctx, next.Cluster, next.Live, nextstart.Catalog{}, time.Now())
	}),
})
