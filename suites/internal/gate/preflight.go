package gate

import (
	"cmp"
	"context"
	"fmt"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy"
)

// preflight reports in a few requests why a rehearsal cannot succeed. It names the missing permissions in Kubernetes
// and in Vault together, so that one change grants them all.
func preflight(ctx context.Context, vault *target.Target, opts vaultcopy.Options) error {
	const omit = "omit it with --check-only (CheckOnly in Go)"
	traits, err := vault.Traits(ctx)
	switch {
	case err != nil:
		return err
	case vault.Deployment != "":
		return fmt.Errorf("it requires a StatefulSet, and this Vault runs as %s: %s", vault.Workload(), omit)
	case traits.Storage != "" && !traits.Raft():
		return fmt.Errorf("it requires Raft, and this Vault stores its data in %s: %s", traits.Storage, omit)
	case traits.Product == target.ProductOpenBao, target.IsEnterprise(traits.Version):
		return fmt.Errorf("it supports only Vault Community Edition: %s", omit)
	}
	inKubernetes := vault.MustAllow(ctx, []target.Permission{
		{Verb: "create", Resource: "namespaces"},
		{Verb: "delete", Resource: "namespaces"},
	})
	inVault := vaultcopy.VerifyPermissions(ctx, vault, opts)
	if inKubernetes != nil && inVault != nil {
		return fmt.Errorf("%w; %w", inKubernetes, inVault)
	}
	return cmp.Or(inKubernetes, inVault)
}
