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

// grant creates the recorder's token with the provisioner's client. It replaces whatever a crashed run left behind.
func grant(ctx context.Context, c *api.Client) (token string, _ error) {
	auth, err := target.MakeToken(ctx, c, accessName, accessPolicy, accessTTL)
	if err != nil {
		return "", err
	}
	return auth.ClientToken, nil
}

// revoke revokes the token and removes its role and policy.
func revoke(ctx context.Context, c *api.Client, token string) error {
	err := vaultclient.RevokeToken(ctx, c, token)
	if err != nil {
		err = fmt.Errorf("revoking the metrics recorder's token: %w", err)
	}
	return errors.Join(err, target.RemoveRole(ctx, c, accessName))
}
