package kindenv

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// SaveSnapshot takes a snapshot as a nightly job does, and returns its path.
func SaveSnapshot(t testing.TB, vault *target.Target) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "nightly.snap")
	harness.Must(t, vault.WithRoot(t.Context(), func(ctx context.Context, client *api.Client) error {
		file, err := os.Create(path)
		if err != nil {
			return err
		}
		return errors.Join(client.Sys().RaftSnapshotWithContext(ctx, file), file.Close())
	}))
	return path
}
