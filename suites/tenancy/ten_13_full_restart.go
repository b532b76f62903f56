package tenancy

import (
	"context"
	"fmt"
	"time"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

// RES-08 checks the length of the outage when all pods are lost. This check verifies the tenants' data afterward.
var ten13 = conformance.Check{
	ID: "TEN-13", Area: area, Level: conformance.Must,
	Assertion: "after all Vault pods are killed, a tenant's token, secrets, key, lease and PostgreSQL accounts are unchanged, and the Terraform plan is empty",
	Source:    "hashicorp/vault#17470; HashiCorp Vault, leases: they are restored when Vault is unsealed",
	Observe:   "force-deletes all Vault pods at once. Then, for each of two tenants, uses its existing token through the ingress to look up the token, read a secret, decrypt an earlier ciphertext and renew the lease; lists the PostgreSQL accounts; runs terraform plan",
	Timeout:   20 * time.Minute,
	Breaks:    "force-deletes all Vault pods at once",
	Duration:  34 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "Tenant data is missing or changed after a restart",
		Impact:  "Applications lose tokens, secrets or database accounts.",
		Fix:     "See the report for what changed, and check whether leases were revoked during the restart.",
	},
}

var _ = conformance.It(ten13, conformance.Chaos, func(ctx ginkgo.SpecContext, r *conformance.Case) error {
	if r.Target.SidecarContainer == "" {
		return r.Skip("the pods of StatefulSet %s have no bootstrap container to unseal them", r.Target.StatefulSet)
	}
	env, err := tenants(ctx, r)
	if err != nil {
		return err
	}
	database, err := env.openDatabase(ctx, r)
	if err != nil {
		return err
	}
	var all []*tenantData
	var before []tenantSnapshot
	for _, t := range env.both() {
		h, err := env.hold(ctx, r, database, t)
		if err != nil {
			return r.ObservationError(err)
		}
		has, err := h.look(ctx)
		if err == nil {
			err = env.unchanged(ctx, h, "before the fault")
		}
		if err != nil {
			return r.ObservationError(err)
		}
		all, before = append(all, h), append(before, has)
	}
	if _, err := trial.Run(ctx, r, 1, trial.Plan{Make: everyPod(r)}); err != nil {
		return err
	}
	for i, h := range all {
		has, err := h.look(ctx)
		if err != nil {
			return fmt.Errorf("after all Vault pods were killed: %w", err)
		}
		if err := before[i].kept(has); err != nil {
			return fmt.Errorf("after all Vault pods were killed, tenant %s: %w", h.tenant.Name, err)
		}
		if err := env.unchanged(ctx, h, "after all Vault pods were killed"); err != nil {
			return err
		}
	}
	return nil
})

// everyPod returns a Plan.Make function that kills all Vault pods.
func everyPod(r *conformance.Case) func(context.Context, []target.PodState, target.PodState) (fault.Fault, error) {
	return func(_ context.Context, states []target.PodState, _ target.PodState) (fault.Fault, error) {
		all := &fault.AllPodsDelete{Env: r.Faults}
		for _, s := range states {
			all.Pods = append(all.Pods, s.Pod.Name)
		}
		return all, nil
	}
}

// unchanged checks that the tenant's Terraform plan is empty.
func (e *Env) unchanged(ctx context.Context, h *tenantData, when string) error {
	changes, err := plan(ctx, e.Terraform(h.tenant))
	if err != nil {
		return fmt.Errorf("tenant %s: %w", h.tenant.Name, err)
	}
	return settled(h.tenant, when, changes)
}
