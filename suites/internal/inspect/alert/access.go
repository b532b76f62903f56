package alert

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// accessName is the name prefix of the recorder's policy and token role in Vault. The stack's provisioner policy allows
// only such names.
const accessName = "vaultproof-metrics"

// accessTTL is the TTL of the recorder's token. The token is not renewed, because a token that outlives its run is a leak.
const accessTTL = "12h"

// accessPolicy allows reading metrics, and lets the token revoke itself.
const accessPolicy = `path "sys/metrics" { capabilities = ["read"] }
path "auth/token/revoke-self" { capabilities = ["update"] }
`

// access is the recorder's token. It is never printed.
type access struct{ token string }

// grant creates the token with the provisioner token. It replaces whatever a crashed run left behind.
func grant(ctx context.Context, t *target.Target) (*access, error) {
	granted := &access{}
	err := t.WithProvisioner(ctx, func(c *api.Client) error { return granted.make(ctx, c) })
	if err != nil {
		return nil, fmt.Errorf("creating a token to read Vault's metrics: %w", err)
	}
	return granted, nil
}

func (a *access) make(ctx context.Context, c *api.Client) error {
	auth, err := target.MakeToken(ctx, c, accessName, accessPolicy, accessTTL)
	if err != nil {
		return err
	}
	a.token = auth.ClientToken
	return nil
}

// withdraw revokes the token and removes its role and policy.
func (a *access) withdraw(ctx context.Context, t *target.Target) error {
	return t.WithProvisioner(ctx, func(c *api.Client) error { return a.remove(ctx, c) })
}

func (a *access) remove(ctx context.Context, c *api.Client) error {
	err := vaultclient.RevokeToken(ctx, c, a.token)
	if err != nil {
		err = fmt.Errorf("revoking the metrics recorder's token: %w", err)
	}
	return errors.Join(err, target.RemoveRole(ctx, c, accessName))
}
