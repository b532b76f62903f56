package target

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/hashicorp/vault/api"
)

// clusterTag is the length of the cluster ID prefix that distinguishes a cluster from its replication peers.
const clusterTag = 8

// OwnName returns the name of a vaultproof policy or token role in the Vault behind c: name, followed by the start of
// the cluster ID. With performance replication several clusters share these objects, and a run must not change or
// delete those of a run against another cluster.
func OwnName(ctx context.Context, c *api.Client, name string) (string, error) {
	health, err := c.Sys().HealthWithContext(ctx)
	if err != nil {
		return "", fmt.Errorf("querying Vault's cluster ID: %w", err)
	}
	if len(health.ClusterID) < clusterTag {
		return "", errors.New("Vault does not report a cluster ID: check that it is unsealed")
	}
	return name + "-" + health.ClusterID[:clusterTag], nil
}

// MakeToken creates a token with the given policy and a maximum TTL of ttl. The names of the policy and of the token
// role start with name. Objects that a killed run left behind are reused.
func MakeToken(ctx context.Context, c *api.Client, name, policy, ttl string) (*api.SecretAuth, error) {
	own, err := OwnName(ctx, c, name)
	if err != nil {
		return nil, err
	}
	deleteLegacyRole(ctx, c, name)
	if err := c.Sys().PutPolicyWithContext(ctx, own, policy); err != nil {
		return nil, fmt.Errorf("writing policy %s: %w", own, err)
	}
	if _, err := c.Logical().WriteWithContext(ctx, "auth/token/roles/"+own, map[string]any{
		"allowed_policies": []string{own}, "orphan": true, "renewable": false, "token_explicit_max_ttl": ttl, "token_type": "service",
		// The default policy has templates, so Vault parses it on every request, which is a tenth of its work under load.
		"token_no_default_policy": true,
	}); err != nil {
		return nil, fmt.Errorf("writing token role %s: %w", own, err)
	}
	secret, err := c.Logical().WriteWithContext(ctx, "auth/token/create/"+own, map[string]any{
		"policies": []string{own}, "ttl": ttl, "no_default_policy": true,
	})
	if err != nil {
		return nil, fmt.Errorf("creating a token with role %s: %w", own, err)
	}
	if secret == nil || secret.Auth == nil || secret.Auth.ClientToken == "" {
		return nil, fmt.Errorf("creating a token with role %s: Vault's response contains no token", own)
	}
	return secret.Auth, nil
}

// RemoveRole deletes the token role and the policy that [MakeToken] created. The caller must revoke the token.
func RemoveRole(ctx context.Context, c *api.Client, name string) error {
	own, err := OwnName(ctx, c, name)
	if err != nil {
		return err
	}
	_, roleErr := c.Logical().DeleteWithContext(ctx, "auth/token/roles/"+own)
	if roleErr != nil {
		roleErr = fmt.Errorf("deleting token role %s: %w", own, roleErr)
	}
	policyErr := c.Sys().DeletePolicyWithContext(ctx, own)
	if policyErr != nil {
		policyErr = fmt.Errorf("deleting policy %s: %w", own, policyErr)
	}
	return errors.Join(roleErr, policyErr)
}

// deleteLegacyRole deletes the policy and token role that a killed run of an earlier release may have left under the
// plain name. It is best effort, so a missing permission does not stop the run.
func deleteLegacyRole(ctx context.Context, c *api.Client, name string) {
	_, roleErr := c.Logical().DeleteWithContext(ctx, "auth/token/roles/"+name)
	if err := errors.Join(roleErr, c.Sys().DeletePolicyWithContext(ctx, name)); err != nil {
		slog.Debug("cannot delete the policy and token role that an earlier release may have left in Vault",
			"name", name, "why", err.Error())
	}
}
