package vaultversion

import (
	"context"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// About describes a Vault for a report.
func About(ctx context.Context, t *target.Target) (report.Target, error) {
	versions, err := t.Versions(ctx)
	return Describe(t, versions), err
}

// Describe is About for versions that the caller has read.
func Describe(t *target.Target, versions target.Versions) report.Target {
	return report.Target{
		Cluster: t.ClusterName, Context: t.Cluster.Context, Namespace: t.Namespace,
		KubernetesVersion: versions.Kubernetes, VaultVersion: versions.Vault, Images: versions.Images,
	}
}
