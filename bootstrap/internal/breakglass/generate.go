package breakglass

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"

	"github.com/vaultproof/vaultproof/bootstrap/internal/failpoint"
	"github.com/vaultproof/vaultproof/bootstrap/internal/seal"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/pkg/vault/ceremony"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// Generator generates root tokens in the local Vault, which must be active.
type Generator struct {
	Vault *vault.Client
	Store *custody.Client // the same as Ring's
	Ring  *keys.Ring
	// Token starts the generation. If it is nil, the handover token does.
	Token []byte
	// Preempt cancels a generation that is in progress, such as that of a process which was killed.
	Preempt bool
	// PrintTo, if set, receives the token, and the key store is not changed.
	PrintTo io.Writer
	Log     *slog.Logger
}

// Root is a root token in the key store.
type Root struct {
	Token   []byte // the caller overwrites it
	Version string
	// Keys are the candidates that Vault accepted.
	Keys seal.Keys
}

// Generate generates a root token with the set of candidates that Vault accepts, and stores it. It ignores
// cancellation, because a root token that was not stored could never be revoked.
func (g *Generator) Generate(ctx context.Context, candidates seal.Keys) (Root, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	root, err := g.begin(ctx, candidates)
	if err != nil {
		return Root{}, err
	}
	failpoint.Hit("after-ceremony")
	if g.PrintTo != nil {
		_, err = fmt.Fprintf(g.PrintTo, "%s\n", root.Token)
	} else {
		root.Version, err = g.Ring.PutVersion(ctx, g.Ring.Root(), root.Token)
	}
	if err == nil {
		return root, nil
	}
	defer clear(root.Token)
	err = fmt.Errorf("cannot store the new root token, so it is being revoked: %w", err)
	client, revokeErr := g.Vault.As(root.Token)
	if revokeErr == nil {
		revokeErr = ceremony.Revoke(ctx, client)
	}
	return Root{}, errors.Join(err, revokeErr)
}

// withToken tries each set of candidates.
func (g *Generator) withToken(ctx context.Context, candidates seal.Keys, token []byte) (root Root, err error) {
	status, err := g.Vault.SealStatus(ctx)
	if err != nil {
		return root, err
	}
	client, err := g.Vault.As(token)
	if err != nil {
		return root, err
	}
	err = fmt.Errorf("%w: %d are available, but Vault requires %d", ceremony.ErrShares, len(candidates), status.Threshold)
	for set := range candidates.Sets(status.Threshold) {
		copies := func(context.Context, int) (copies [][]byte, _ error) { // the ceremony overwrites them
			for _, key := range set {
				copies = append(copies, bytes.Clone(key))
			}
			return copies, nil
		}
		root.Keys = set
		root.Token, err = ceremony.Root(ctx, client, copies, token)
		if errors.Is(err, ceremony.ErrBusy) && g.Preempt {
			g.Log.Warn("canceling a root token generation that was in progress")
			_ = client.Sys().GenerateRootCancelWithContext(ctx) // the next call reports a failure
			root.Token, err = ceremony.Root(ctx, client, copies, token)
		}
		if !errors.Is(err, ceremony.ErrShares) {
			break
		}
	}
	return root, err
}
