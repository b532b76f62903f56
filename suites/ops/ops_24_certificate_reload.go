package ops

import (
	"context"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/restart"
)

var ops24 = conformance.Check{
	ID: "OPS-24", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "every pod serves the current certificate",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Gate:      conformance.GateUnlessAccepted, // a restart loads the certificate that OPS-23 has verified
	Assertion: "every pod serves the current certificate, not one that has been renewed since",
	Source:    "cozystack/cozystack#4061: the certificate was renewed, and Vault served the old one until it expired",
	Observe:   "compares the certificate that each pod serves with the listener's tls_cert_file in its Secret or in the pod; allows 5 minutes after a change if something reloads Vault automatically; lint and the audit also warn about a certificate, a credential or a configuration file that is mounted with subPath, which the kubelet never updates",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "Vault has not loaded its renewed certificate",
		Impact:  "All clients fail when the old certificate expires, although the Secret has a valid one.",
		Fix:     "Send SIGHUP to Vault in each pod, which reloads the certificate without a restart. For the next renewal, set tls_reload_interval in the listener (Vault 2.2 and later), or automate the signal with a sidecar.",
		Example: "kubectl --context CONTEXT exec -n NAMESPACE POD -c vault -- sh -c 'kill -HUP $(pidof vault)'\n",
	},
}

var _ = conformance.Assert(ops24, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	if r.Target.Plaintext {
		return r.NotApplicable("Vault has TLS disabled, so it serves no certificate")
	}
	var found nextstart.Report
	defects := restart.InspectPart(ctx, r, func(next restart.Next) nextstart.Report {
		found = next.CheckReload(ctx, next.Live, time.Now())
		return found
	})
	g.Expect(defects).To(restart.HaveNoDefects(r))
	return restart.UnlessSkipped(r, found, nextstart.TLS)
})

var _ = conformance.Lint(ops24, conformance.Static{
	Remaining: "the certificates that the pods serve", Settings: []string{"subPath", "subPathExpr"},
	Body: func(ctx context.Context, r *conformance.Case) error {
		return restart.OfNextStart(func(_ context.Context, next restart.Next) nextstart.Report {
			return next.CheckRenewal(ctx, r.Target, next.Cluster)
		})(ctx, r)
	},
})
