//go:build e2e

package e2e

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"maps"
	"testing"

	"github.com/hashicorp/vault/api"
	"golang.org/x/sync/errgroup"

	"github.com/vaultproof/vaultproof/fixtures/harness"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/rehearse"
)

func TestOneGiBDoesNotEvictTheOriginal(t *testing.T) {
	n := kindNodes(t)
	deployed, vault := n.deploy(t, shape.Shape{Name: "rehearse-large", Replicas: 1, Unsealer: shape.Manual})
	// Raft limits an entry to 1 MiB. Base64 makes each value 512 KiB.
	const secrets, randomBytes = 2048, 384 << 10
	harness.Must(t, vault.WithRoot(t.Context(), func(ctx context.Context, root *api.Client) error {
		harness.Must(t, root.Sys().MountWithContext(ctx, "large", &api.MountInput{Type: "kv"}))
		value := make([]byte, randomBytes)
		_, _ = rand.Read(value) // it never fails
		data := map[string]any{"value": base64.StdEncoding.EncodeToString(value)}
		writes, ctx := errgroup.WithContext(ctx)
		writes.SetLimit(4)
		for i := range secrets {
			writes.Go(func() error {
				_, err := root.Logical().WriteWithContext(ctx, fmt.Sprint("large/", i), data)
				return err
			})
		}
		return writes.Wait()
	}))
	before, err := deployed.Restarts(t.Context())
	harness.Must(t, err)
	requireGo(t, vault, rehearse.Options{To: n.vaultImage(t, newVersion)})
	if after, err := deployed.Restarts(t.Context()); err != nil || !maps.Equal(before, after) {
		t.Errorf("the original restarted: restarts by UID were %v and are %v (%v)", before, after, err)
	}
}
