// Package lifecycle sets up the kind environment for a run. The command line and package vaulttest share it.
package lifecycle

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/cluster"
	"github.com/vaultproof/vaultproof/fixtures/environment"
	"github.com/vaultproof/vaultproof/fixtures/sandbox"
	"github.com/vaultproof/vaultproof/fixtures/tenant"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/cli/console"
	"github.com/vaultproof/vaultproof/suites/internal/cli/fill"
	"github.com/vaultproof/vaultproof/suites/internal/run"
)

// Kind is the kind cluster with the Vault under test. The caller holds the lock of Env.
type Kind struct {
	Env     *environment.Environment
	Cluster string
	Engine  images.Engine
	// Console shows the phases, including those of Env.
	Console *console.Console
	// Sandbox, if set, is deployed instead of the hardened stack.
	Sandbox *sandbox.Sandbox
	// Fill, if set, is the size that Vault is filled to after its deployment.
	Fill *fill.Plan

	deployed, hasChaosMesh bool
}

// Prepare creates what a run needs. It returns the options that select it, and the tenant cluster if the run has to pause
// that. Only the first call deploys Vault, so that a later one does not revert what a test has changed.
func (k *Kind) Prepare(
	ctx context.Context, opts conformance.Options, n Needs,
) (_ conformance.Options, tenants run.Sleeper, err error) {
	err = k.Console.Track(func() error {
		err := k.prepare(ctx, &opts, n)
		if err != nil {
			return err
		}
		if k.Sandbox == nil && n.Tenants {
			tenants = k.Env.Tenants()
			return k.startTenants(ctx, &opts)
		}
		// A tenant cluster left by an earlier run must not use CPU time while faults are measured.
		awake, err := k.Env.Tenants().Awake(ctx)
		if awake {
			tenants = unusedTenants{k.Env.Tenants()}
		}
		return err
	})
	return opts, tenants, err
}

func (k *Kind) prepare(ctx context.Context, opts *conformance.Options, n Needs) (err error) {
	if err := k.deploy(ctx, n); err != nil {
		return err
	}
	if opts.Kubeconfig, err = k.Env.Kubeconfig(); err != nil {
		return err
	}
	if k.Fill != nil {
		err := k.fill(ctx, opts.Kubeconfig)
		if err != nil {
			return fmt.Errorf("filling Vault: %w", err)
		}
		k.Fill = nil
	}
	opts.Yes = true      // the kind cluster has no real clients
	opts.Login.Role = "" // the role is in the user's Vault
	if s := k.Sandbox; s != nil {
		opts.Namespace, opts.TargetFile, opts.Substitutions = s.Namespace(), s.TargetFile(), s.Substitutions()
		opts.KindCluster, opts.Sandbox = k.Cluster, s
	}
	return nil
}

func (k *Kind) deploy(ctx context.Context, n Needs) (err error) {
	chaosMesh := k.hasChaosMesh || !n.WithoutChaosMesh
	k.Env.OmitChaosMesh(!chaosMesh)
	switch {
	case k.deployed:
		if chaosMesh != k.hasChaosMesh {
			err = k.Env.UpWithoutStack(ctx)
		}
	case k.Sandbox == nil && n.Tenants:
		err = k.Env.UpForTenants(ctx)
	case k.Sandbox == nil:
		err = k.Env.Up(ctx)
	default:
		if err = k.Env.UpWithoutStack(ctx); err == nil {
			k.Console.Phase("Deploy manifests")
			err = k.Sandbox.Deploy(ctx)
		}
	}
	if err == nil {
		k.deployed, k.hasChaosMesh = true, chaosMesh
	}
	return err
}

func (k *Kind) startTenants(ctx context.Context, opts *conformance.Options) error {
	k.Console.Phase("Start tenants")
	kept, err := k.Env.ReopenEgress(ctx)
	if err != nil {
		return err
	}
	if len(kept) > 0 {
		return fmt.Errorf("the tenancy checks need the cluster's egress, which is closed for the sandbox of an earlier "+
			"--manifests run: run `%s delete namespace %s`",
			target.ClusterSelection{Kubeconfig: opts.Kubeconfig}.Kubectl(""), strings.Join(kept, " "))
	}
	if err := k.Env.Tenants().Up(ctx); err != nil {
		return err
	}
	opts.Tenants.Kubeconfig, err = k.Env.Tenants().Kubeconfig()
	if err != nil || opts.Tenants.Terraform != "" {
		return err
	}
	found, err := k.Env.TerraformWith(ctx, k.Engine, opts.Tenants.Mirror)
	opts.Tenants.Terraform, opts.Tenants.Mirror = found.Path, found.Mirror
	return err
}

// unusedTenants is the tenant cluster during a run that does not need it. Whether it responds afterward does not affect
// that run.
type unusedTenants struct{ *tenant.Cluster }

func (u unusedTenants) Wake(ctx context.Context) error { return u.Resume(ctx) }

// Needs lists what a run requires in addition to the kind cluster and its Vault.
type Needs struct {
	Tenants          bool // the tenant cluster
	WithoutChaosMesh bool
}

// NeedsOf returns the needs of the selected checks.
func NeedsOf(opts conformance.Options, selected []string) (n Needs) {
	n.Tenants = opts.Namespace == stack.DefaultNamespace && opts.TargetFile == "" && opts.Tenants.Kubeconfig == "" &&
		slices.ContainsFunc(selected, func(id string) bool { return strings.HasPrefix(id, "TEN-") })
	n.WithoutChaosMesh = len(run.Faults(selected)) == 0
	return n
}

// stackMemoryLimit is the limit of Vault's container in the stack's manifests.
const stackMemoryLimit = 4 << 30

// PlanFill parses a size, and refuses one that cannot fit before anything is created. The memory limit in a user's
// manifests is not checked, because the fill tests it.
func PlanFill(ctx context.Context, input string, manifests bool) (*fill.Plan, error) {
	plan, err := fill.Parse(input)
	if err != nil {
		return nil, err
	}
	if manifests {
		return plan, plan.CheckMemory(1, cluster.DockerMemory(ctx), 0)
	}
	return plan, plan.CheckMemory(stack.Pods, cluster.DockerMemory(ctx), stackMemoryLimit)
}

// fill selects the Vault that k has deployed, regardless of the target of the run, so it can write to no other.
func (k *Kind) fill(ctx context.Context, kubeconfig string) error {
	k.Console.Phase("Fill Vault")
	config, err := target.ClusterSelection{Kubeconfig: kubeconfig}.Config()
	if err != nil {
		return err
	}
	deployed := target.Options{Namespace: k.Env.Namespace()}
	if k.Sandbox != nil {
		deployed = target.Options{File: k.Sandbox.TargetFile()}
	}
	t, err := target.Find(ctx, config, deployed)
	if err != nil {
		return err
	}
	if store, open := t.Custody.(io.Closer); open {
		defer store.Close()
	}
	// PlanFill did not know the replicas of manifests, and Docker may not have been running.
	if err := k.Fill.CheckMemory(t.Replicas, cluster.DockerMemory(ctx), 0); err != nil {
		return err
	}
	return k.Fill.Apply(ctx, t, k.Console.Logger())
}
