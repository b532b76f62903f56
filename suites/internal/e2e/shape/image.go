package shape

import (
	"context"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/fixtures/cluster"
	"github.com/vaultproof/vaultproof/fixtures/environment"
)

// LoadVault loads a version of Vault that starts in a shape's pods into the nodes, and returns its image. The official
// image of 2.0.1 requires IPC_LOCK, which those pods lack, so that version always comes from conda-forge.
func LoadVault(ctx context.Context, env *environment.Environment, kind *cluster.Kind, version string) (string, error) {
	if version != "2.0.1" {
		return env.Vault(ctx, version)
	}
	set, err := env.Builder().VaultVariants(ctx, version)
	if err != nil {
		return "", err
	}
	return images.BareVault.Image(version), kind.LoadOnceBeside(ctx, "vault-variants-"+version, set.LoadArchive, set.LoadKey)
}
