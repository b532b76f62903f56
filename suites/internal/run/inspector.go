package run

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/experiment"
	"github.com/vaultproof/vaultproof/suites/internal/run/provision"
)

// subject is the Vault under test. The setup adds what it discovers, so that even a failed one has a report.
type subject struct {
	experiment.Experiment

	runID         string // labels every object that the run creates
	clients       Clients
	target        *target.Target // nil until it is found
	about         report.Target
	ingress       *probe.Ingress // nil unless the load uses it
	defaultProber string         // the prober image if the user specified none
}

// newSubject returns the Vault t, or one that the inspector has yet to find if t is nil.
func newSubject(runID string, t *target.Target, clients Clients) *subject {
	return &subject{runID: runID, target: t, clients: clients}
}

// proberImage returns the value for [probe.Options.Image].
func (v *subject) proberImage(opts conformance.Options) string {
	return cmp.Or(proberImageOf(opts), v.defaultProber)
}

// inspector finds the Vault, and gives the planner the facts about it and its cluster.
type inspector struct {
	core
	// refusedOutsideKind ends the setup if the options name the kind cluster, but the target is in another one.
	refusedOutsideKind error
}

// find discovers the target and verifies the RBAC permissions that a run needs. With readOnly it creates nothing.
func (in *inspector) find(ctx context.Context, readOnly bool) error {
	opts := in.plan.opts
	config, err := restConfig(opts)
	in.vault.about = requestedTarget(opts, config)
	if err != nil {
		return err
	}
	in.plan.audit, err = in.plan.isAudit()
	if err != nil {
		return err
	}
	in.vault.target, err = target.Find(ctx, config, target.Options{
		Namespace: opts.Namespace, ClusterName: opts.ClusterName, CustodyEndpoint: opts.CustodyEndpoint,
		Outside: cmp.Or(opts.Outside, in.vault.clients.Outside), File: opts.TargetFile, TokenFile: opts.TokenFile,
		TokenFromEnv: opts.TokenFromEnv, KeysFile: opts.KeysFile, Login: opts.Login, ReadOnly: readOnly,
		RefuseWrites: in.plan.audit, Cluster: target.ClusterSelection{Kubeconfig: opts.Kubeconfig, Context: contextName(opts)},
	})
	if err != nil {
		return err
	}
	in.vault.about.Cluster, in.vault.about.Namespace = in.vault.target.ClusterName, in.vault.target.Namespace
	if in.plan.audit {
		// An audit that lacks a permission still collects the logs, so this comes first.
		if in.vault.target.HasAdminToken() || in.vault.target.FileKeys() > 0 {
			in.results.secrets.read(ctx, in.vault.target)
		}
		return in.vault.target.MustAllow(ctx, in.vault.target.ReadPermissions())
	}
	needed := slices.Concat(in.vault.target.ReadPermissions(), in.vault.target.ChangePermissions())
	if opts.Load > 0 {
		needed = append(needed, target.Permission{
			Verb: "create", Group: "batch", Resource: "jobs", Namespace: cmp.Or(in.vault.target.HelperNamespace(), probe.DefaultNamespace),
		})
	}
	return in.vault.target.MustAllow(ctx, needed)
}

// inspectWithoutLock is inspectTarget for a caller that injects no fault, and so has neither a lock nor a journal.
func (in *inspector) inspectWithoutLock(ctx context.Context) (err error) {
	t := in.vault.target
	in.vault.Faults, err = fault.NewEnv(t.Config, t.Namespace, t.Container, in.vault.runID, nil)
	if err != nil {
		return err
	}
	return in.inspectTarget(ctx)
}

// inspectTarget collects the information that determines which checks run, and how. It only reads.
func (in *inspector) inspectTarget(ctx context.Context) (err error) {
	in.vault.about, err = describe(ctx, in.vault.target)
	if err != nil {
		return fmt.Errorf("describing the target: %w", err)
	}
	in.plan.version = in.vault.about.VaultVersion
	if err := in.detectCapabilities(ctx); err != nil {
		return fmt.Errorf("detecting which faults the cluster supports: %w", err)
	}
	if !in.plan.onKind && in.refusedOutsideKind != nil {
		return in.refusedOutsideKind
	}
	if err := in.detectTraits(ctx); err != nil {
		return err
	}
	if in.plan.opts.ViaIngress {
		in.vault.ingress, in.plan.ingressName, err = provision.Ingress(ctx, in.vault.target)
		if err != nil {
			return fmt.Errorf("--via-ingress: %w", err)
		}
		in.results.remark("Outages were measured through " + in.plan.ingressName + ".")
	}
	return nil
}

// checkToken fails early if the load cannot get a token, so that standbys are not restarted for unmeasurable faults.
func (in *inspector) checkToken(ctx context.Context) error {
	if in.plan.failover && in.vault.target.Custody == nil && in.plan.preview().hasFaults() {
		return provision.CheckToken(ctx, in.vault.target)
	}
	return nil
}

// detectTraits detects the target's traits, and adapts the checks and budgets to them.
func (in *inspector) detectTraits(ctx context.Context) (err error) {
	in.plan.traits, err = TraitsOf(ctx, in.vault.target)
	if err != nil {
		return fmt.Errorf("detecting Vault's configuration: %w", err)
	}
	in.plan.access = accessOf(in.vault.target)
	in.vault.Protect(in.vault.target, in.plan.traits, in.plan.permits(restartedOnlyPod))
	for _, trait := range in.plan.traits.List() {
		in.vault.about.Traits = append(in.vault.about.Traits, report.Trait(trait))
	}
	if in.plan.traits.Entrance { // the search for the traits is wider than the target's
		delete(in.vault.about.Unseen, "ingress")
	}
	if err := in.dropInapplicable(conformance.Checks()); err != nil {
		return err
	}
	in.results.remarks = append(in.results.remarks, in.plan.fitBudgets(in.plan.applicableIDs(conformance.Checks()))...)
	return nil
}

// compareImages records a gap if the pods run different images than at the start. The certificate names the initial
// images, and a pod that a fault restarted picks up any image that was deployed in the meantime.
func (in *inspector) compareImages(ctx context.Context) {
	if len(in.vault.about.Images) == 0 {
		return // the run ended before it recorded the images
	}
	added, err := in.vault.target.NewImages(ctx, in.vault.about.Images)
	switch {
	case err != nil:
		in.results.gap("Cannot determine whether the Vault pods still run the same images as at the start of the run: " + err.Error())
	case len(added) > 0:
		in.results.gap(fmt.Sprintf("Vault's images changed during the run, so neither the old nor the new images are certified: "+
			"the pods now run %s. Either a rollout happened during the run, or a pod restart applied a pending one. "+
			"Run again when no rollout is in progress", strings.Join(added, ", ")))
	}
}
