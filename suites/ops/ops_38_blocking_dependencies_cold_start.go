package ops

import (
	"context"
	"net/url"
	"strconv"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/clients"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/vaultaddr"
)

var (
	webhookDeadlock = conformance.Cause{
		ID: "webhook-blocks-cold-start", Risk: conformance.RiskOutage, Problem: "An admission webhook prevents a cold start",
		Fix: "Exclude the webhook's own pods and Vault's with its namespaceSelector or objectSelector.",
	}
	unsealerNeedsVault = conformance.Cause{
		ID: "unsealer-needs-this-vault", Risk: conformance.RiskOutage,
		Fix: "Give the unsealer its keys and certificates from a source that does not depend on this Vault.",
	}
)

// checkPrerequisites follows the webhooks and the unsealers, which must run before Vault does, back to this Vault.
func checkPrerequisites(ctx context.Context, r *conformance.Case, v *clients.Vault, start *nextstart.Start) (result assess.Result) {
	// The roles of earlier releases lack some of these permissions.
	optional := func(what string, err error) {
		if target.Denied(err) {
			result.NotTested("could not check %s: %s", what, bounded.Sentence(err))
		} else {
			result.Unchecked(what, err)
		}
	}
	template := conformance.Observe(r.Target.Template(ctx))
	template.Namespace = r.Target.Namespace
	workloads := []clients.Workload{{Name: r.Target.Workload(), Template: template}}
	var unsealers []*nextstart.Unsealer
	if len(r.Traits.UnsealerWorkloads) > 0 {
		unsealers = start.ReadUnsealers(ctx, r.Target, r.Traits).All
	}
	for _, u := range unsealers {
		workloads = append(workloads, clients.Workload{Name: u.Name, Template: u.Template})
		deliveries, err := v.DeliveriesTo(ctx, u.Template, podspec.SecretNames(u.Template.Spec))
		optional("whether the unsealer needs this Vault", err)
		for _, d := range deliveries {
			result.WarnOf(unsealerNeedsVault, "%s gets %s from this Vault, and %s needs that to unseal it: in this cycle, "+
				"nothing can provide it while all pods are sealed", d.By, d.What, u.Name)
		}
	}
	deadlocks, err := v.Deadlocks(ctx, workloads)
	optional("whether an admission webhook prevents a cold start", err)
	for _, d := range deadlocks {
		result.FailIf(webhookDeadlock.Of(d.Webhook), d.Certain, "%s", d.Text)
	}
	return result
}

// checkTransitCycle reports a transit seal whose effective address is this Vault.
func checkTransitCycle(r *conformance.Case, start *nextstart.Start) error {
	_, hidden := start.Config().Parse()
	r.Unchecked("the address of the seal", nextstart.RequestFailure(hidden))
	seals := start.Seals()
	if len(seals) != 1 || seals[0].Type != "transit" {
		return nil
	}
	u, err := url.Parse(start.SettingOf(seals[0], "address").Value)
	if err != nil {
		return nil
	}
	ownPod := vaulthcl.IsLoopback(u.Hostname()) && u.Port() == strconv.Itoa(r.Target.Port())
	if ownPod || vaultaddr.Of(r.Target).Has(u.Hostname(), r.Target.Namespace) {
		return sealedByItself.Errorf("", "the transit seal connects to %s, which is this Vault: in this cycle, no pod can start once all have stopped", u.Host)
	}
	return nil
}
