package lifecycle

import (
	"context"
	"io"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/cluster"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/cli/fill"
)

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
