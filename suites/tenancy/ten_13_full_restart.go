package tenancy

import (
	"context"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

const afterRestart = "after all Vault pods were killed"

// RES-08 checks the length of the outage when all pods are lost. This check verifies the tenants' data afterward.
var ten13 = conformance.Check{
	ID: "TEN-13", Area: area, Level: conformance.Must, Lasting: conformance.TenantEntities,
	Title:     "tenant data survives the loss of all pods",
	Assertion: "after all Vault pods are killed, a tenant's token, secrets, key, lease and PostgreSQL accounts are unchanged, and the Terraform plan is empty",
	Source:    "hashicorp/vault#17470; HashiCorp Vault, leases: they are restored when Vault is unsealed",
	Observe:   "kills and deletes all Vault pods at once. Then, for each of two tenants, uses its existing token through the ingress to look up the token, read a secret, decrypt an earlier ciphertext and renew the lease; lists the PostgreSQL accounts; runs terraform plan",
	Timeout:   20 * time.Minute,
	Breaks:    "kills and deletes all Vault pods at once",
	Duration:  34 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "Tenant data is missing or changed after a restart",
		Impact:  "Applications lose tokens, secrets or database accounts.",
		Fix:     "See the report for what changed, and check whether leases were revoked during the restart.",
	},
	Injections: conformance.Injections{Fixed: 1},
}

var _ = conformance.Assert(ten13, conformance.Chaos, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	g.Expect(r.Target.SidecarContainer).NotTo(BeEmpty(), r.Skip("the pods of StatefulSet %s have no bootstrap container to unseal them", r.Target.StatefulSet))
	env := conformance.Observe(tenants(ctx, r))
	database := conformance.Observe(env.openDatabase(ctx, r))

	r.By("creating a token, a secret, a ciphertext and a lease for each tenant")
	var all []*tenantData
	var before []tenantSnapshot
	for _, t := range env.both() {
		data := env.createTenantData(ctx, g, r, database, t)
		all, before = append(all, data), append(before, conformance.Observe(data.snapshot(ctx)))
		conformance.Prepare(r.Intercept(ctx, func(g Gomega) { g.Expect(env.planTenant(ctx, t)).To(beEmptyPlan(t, "before the fault")) }))
	}

	r.By("killing all Vault pods")
	if _, err := trial.Run(ctx, r, 1, trial.Plan{Make: everyPod(r)}); err != nil {
		return err
	}

	for i, data := range all {
		r.By("reading the data and the plan of tenant %s", data.tenant.Name)
		after, err := data.snapshot(ctx)
		if err = withPrefix(afterRestart, err); err != nil {
			if isDefinite(tenancy.Status(err)) { // Vault rejected the token, the ciphertext or the lease
				return r.Proven(err)
			}
			return err
		}
		g.Expect(after).To(equalSnapshot(before[i], data.tenant))
		changes, err := env.planTenant(ctx, data.tenant)
		if err != nil {
			return err // the same plan worked before the fault
		}
		g.Expect(changes).To(beEmptyPlan(data.tenant, afterRestart))
	}
	return nil
})

// everyPod returns a Plan.Make function that kills all Vault pods.
func everyPod(r *conformance.Case) func(context.Context, []target.PodState, target.PodState) (fault.Fault, error) {
	return func(_ context.Context, states []target.PodState, _ target.PodState) (fault.Fault, error) {
		return &fault.AllPodsDelete{Env: r.Faults, Pods: target.PodNames(states)}, nil
	}
}
