package breakglass

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/seal"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/pkg/vault/ceremony"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// The token in a snapshot expires a month after it. Each rotation adds a version, so that token is among those which
// were replaced within maxOlderAge, or among the last few if the handover period is longer.
const (
	maxOlderAge      = 32 * 24 * time.Hour
	maxOlderVersions = 5
)

// begin generates the root token. It falls back to older handover tokens if Vault rejects the newest, which may
// postdate the snapshot that Vault was restored from.
func (g *Generator) begin(ctx context.Context, candidates seal.Keys) (root Root, err error) {
	token := g.Token
	if token == nil {
		token, err = g.Ring.Get(ctx, g.Ring.Handover())
		if err != nil && !errors.Is(err, custody.ErrNotFound) {
			return root, err
		}
		defer clear(token)
	}
	root, err = g.withToken(ctx, candidates, token)
	if !errors.Is(err, ceremony.ErrDenied) {
		return root, err
	}
	var disabled []string
	if g.Token == nil {
		var olderErr error
		root, disabled, olderErr = g.older(ctx, candidates)
		if root.Token != nil || olderErr != nil {
			return root, olderErr
		}
	}
	return root, fmt.Errorf("%w; %s", err, g.remediation(disabled))
}

// older tries the handover token versions, newest first. It also returns the disabled versions that this account
// cannot enable or cannot read yet. The sidecar disables re-enabled versions again once it has stored a new token.
// An error means that root generation failed with a token that Vault accepts.
func (g *Generator) older(ctx context.Context, candidates seal.Keys) (root Root, disabled []string, err error) {
	id := g.Ring.Handover()
	versions, err := g.versions(ctx, id)
	if err != nil && !errors.Is(err, custody.ErrNotFound) {
		g.Log.Warn("cannot list older handover tokens in the key store", "secret", id, "error", err)
	}
	for i, v := range versions {
		if i >= maxOlderVersions && time.Since(versions[i-1].Created) > maxOlderAge {
			break
		}
		if v.State == custody.Destroyed {
			continue
		}
		token, err := g.readVersion(ctx, id, v)
		switch {
		case errors.Is(err, custody.ErrDenied), errors.Is(err, custody.ErrState):
			disabled = append(disabled, v.Name)
			continue
		case err != nil:
			g.Log.Warn("cannot read an older handover token", "secret", id, "version", v.Name, "error", err)
			continue
		}
		root, err = g.withToken(ctx, candidates, token)
		token.Wipe()
		if !errors.Is(err, ceremony.ErrDenied) {
			g.Log.Info("Vault accepts an older handover token, which is expected after a restore", "secret", id, "version", v.Name)
			return root, disabled, err
		}
	}
	return Root{}, disabled, nil
}

func (g *Generator) versions(ctx context.Context, id string) ([]custody.Version, error) {
	ctx, cancel := context.WithTimeout(ctx, keys.CallTimeout)
	defer cancel()
	return g.Store.Versions(ctx, id)
}

// readVersion reads a version, enabling it first if necessary.
func (g *Generator) readVersion(ctx context.Context, id string, v custody.Version) (custody.Payload, error) {
	ctx, cancel := context.WithTimeout(ctx, keys.CallTimeout)
	defer cancel()
	if v.State == custody.Disabled && g.PrintTo == nil {
		if err := g.Store.Enable(ctx, id, v.Name); err != nil {
			return nil, err
		}
	}
	s, err := g.Store.ReadVersion(ctx, id, v.Name)
	return s.Payload, err
}

// remediation describes the administrator's options when Vault accepts none of the available tokens.
func (g *Generator) remediation(disabled []string) string {
	options := []string{"pass a token with the admin policy in --admin-token-file"}
	if len(disabled) > 0 {
		options = append(options, fmt.Sprintf("if Vault was restored from a snapshot, enable the versions of secret %s that it might accept (%s) and run this command again",
			g.Ring.Handover(), strings.Join(disabled, ", ")))
	}
	options = append(options, `if no administrator can log in, add enable_unauthenticated_access = ["generate-root"] to Vault's configuration, restart this pod, run this command again, and then remove the setting`)
	return strings.Join(options, "; or, ")
}
