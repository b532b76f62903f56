package tenancy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/deploy/terraform/runner"
	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

var ten06 = conformance.Check{
	ID: "TEN-06", Area: area, Level: conformance.Must,
	Title:     "Terraform detects and reverts drift",
	Assertion: "the plan is empty after an apply; a policy, role or reviewer token changed outside Terraform appears in the next plan, and the next apply reverts it",
	Source:    "hashicorp/vault-plugin-auth-kubernetes#68 and #221 (token_reviewer_jwt_set); HashiCorp Terraform, plan -detailed-exitcode",
	Observe:   "runs terraform plan for both tenants; then uses the provisioner token to widen a policy, add a policy to a role, set a reviewer token and open a role to other namespaces, in rounds of one change per resource, each followed by a plan, an apply and another plan",
	Timeout:   15 * time.Minute,
	Duration:  26 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskSafeguard,
		Problem: "Terraform does not detect drift",
		Impact:  "A permission that was added manually stays in place.",
		Fix:     "Manage each policy and role in one place, and run a plan every night.",
	},
}

var _ = conformance.Assert(ten06, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	env := conformance.Observe(tenants(ctx, r))
	w := env.Terraform(env.A)
	tool, providers, err := w.Versions(ctx)
	conformance.Prepare(err)
	r.Note("Terraform or OpenTofu %s with %v", tool, providers)

	r.By("planning both tenants after the first apply")
	for _, t := range env.both() {
		began := time.Now()
		changes := conformance.Observe(env.planTenant(ctx, t))
		r.Measure("plan_"+t.Name+"_ms", float64(time.Since(began).Milliseconds()))
		g.Expect(changes).To(beEmptyPlan(t, "after the first apply"))
	}

	drifts := conformance.Observe(env.drifts(ctx, r, env.A))
	for _, round := range rounds(drifts) {
		r.By("writing changes outside Terraform: %s", round)
		at, what := time.Now(), round.String()
		for _, d := range round {
			r.DeferCleanup(func(ctx context.Context) error { return write(ctx, r, d.path, d.undo) })
			conformance.Prepare(write(ctx, r, d.path, d.change))
		}
		changes, err := plan(ctx, w)
		g.Expect(changes, withPrefix(what, err)).To(detectDrifts(round, at))

		r.By("reverting them with an apply")
		conformance.Prepare(withPrefix(what, w.Apply(ctx)))
		changes, err = plan(ctx, w)
		g.Expect(changes, withPrefix(what, err)).To(beEmptyPlan(env.A, "after the apply that should have reverted "+what))
	}
	r.Measure("drifts_found_total", float64(len(drifts)))
	return nil
})

// drift is a change to Vault made outside Terraform.
type drift struct {
	what   string
	path   string
	change map[string]any // data that overwrites the path
	undo   map[string]any // data that restores it
	// The plan must name this resource and field.
	resource, field string
}

// drifts returns changes that give a tenant, or an impersonator, more access than it should have.
func (e *Env) drifts(ctx context.Context, r *conformance.Case, t tenancy.Tenant) ([]drift, error) {
	policy, err := readMap(ctx, r, "sys/policies/acl/"+t.Policy)
	if err != nil {
		return nil, err
	}
	role, err := readMap(ctx, r, rolePath(t, t.Role))
	if err != nil {
		return nil, err
	}
	config, err := readMap(ctx, r, configPath(t))
	if err != nil {
		return nil, err
	}
	// Use a real token that can create TokenReviews, as an operator would.
	reviewer, err := e.Cluster.Token(ctx, t.Namespace, t.ServiceAccount, "", tenancy.ShortestToken)
	if err != nil {
		return nil, err
	}
	return []drift{
		{
			what: "a policy that also reads another tenant's secrets", path: "sys/policies/acl/" + t.Policy,
			change: map[string]any{"policy": fmt.Sprint(policy["policy"]) + "\npath \"" + tenancy.Prefix + ours + "*\" {\n  capabilities = [\"read\"]\n}\n"},
			undo:   map[string]any{"policy": policy["policy"]}, resource: "vault_policy.app", field: "policy",
		},
		{
			what: "a role with an extra policy", path: rolePath(t, t.Role),
			change: with(role, "token_policies", []string{t.Policy, "default"}), undo: role,
			resource: "vault_generic_endpoint.role", field: "token_policies",
		},
		{
			what: "a reviewer token", path: configPath(t),
			change: with(config, "token_reviewer_jwt", reviewer), undo: config,
			resource: "vault_generic_endpoint.config", field: "token_reviewer_jwt_set",
		},
		{ // last, so that it is not in one round with the wider policy
			what: "a role for every namespace", path: rolePath(t, t.Role),
			change: with(role, "bound_service_account_namespaces", []string{"*"}), undo: role,
			resource: "vault_generic_endpoint.role", field: "bound_service_account_namespaces",
		},
	}, nil
}

// with returns a copy of data with one field replaced.
func with(data map[string]any, field string, value any) map[string]any {
	data = maps.Clone(data)
	data[field] = value
	return data
}

// round is a set of drifts that share Terraform runs, each of which takes seconds of CPU time. It has at most one
// drift per resource, so that a detected drift cannot cause the repair of an undetected one.
type round []drift

// rounds puts each drift into the first round that does not change its resource yet.
func rounds(drifts []drift) []round {
	var all []round
	for _, d := range drifts {
		i := slices.IndexFunc(all, func(r round) bool { return !r.changes(d.resource) })
		if i < 0 {
			i, all = len(all), append(all, nil)
		}
		all[i] = append(all[i], d)
	}
	return all
}

func (r round) changes(resource string) bool {
	return slices.ContainsFunc(r, func(d drift) bool { return d.resource == resource })
}

func (r round) String() string {
	var names []string
	for _, d := range r {
		names = append(names, d.what)
	}
	return strings.Join(names, ", ")
}

// detectDrifts checks that a plan names every drift of the round, and nothing else.
func detectDrifts(r round, at time.Time) OmegaMatcher {
	return conformance.Matcher(func(changes []runner.Change) error {
		for _, d := range r {
			own := slices.DeleteFunc(slices.Clone(changes), func(c runner.Change) bool { return c.Address != d.resource && r.changes(c.Address) })
			if err := d.found(at, own); err != nil {
				return err
			}
		}
		return nil
	})
}

// beEmptyPlan fails unless the plan is empty.
func beEmptyPlan(t tenancy.Tenant, when string) OmegaMatcher {
	return conformance.Matcher(func(changes []runner.Change) error {
		if len(changes) == 0 {
			return nil
		}
		return fmt.Errorf("%s, the plan for tenant %s has %d changes (%s), want none: every run would change Vault, which hides the changes that matter", when, t.Name, len(changes), describeChanges(changes))
	})
}

// found checks that a plan names the drift, and nothing else.
func (d drift) found(at time.Time, changes []runner.Change) error {
	seen := false
	var others []error
	for _, c := range changes {
		if c.Address != d.resource {
			others = append(others, fmt.Errorf("the plan also contains: %s, want only %s", c, d.resource))
			continue
		}
		seen = seen || slices.Contains(c.Fields, d.field)
	}
	if !seen {
		return fmt.Errorf("%s, written to %s at %s, is not in the plan (%s), want a change to %s in %s: the drift would go undetected", d.what, d.path, trial.Clock(at), cmp.Or(describeChanges(changes), "no changes"), d.field, d.resource)
	}
	return errors.Join(others...)
}
