package provision

import (
	"context"
	"fmt"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/bootstrap/policies"
)

// migratedPolicy exists only in a migrated Vault. The choice of names is thus part of the data, and of every
// snapshot.
const migratedPolicy = policies.MigratedPrefix + policies.Provisioner

// MarkMigrated makes the sidecar use [policies.MigratedPrefix] in this Vault from now on.
func MarkMigrated(ctx context.Context, root *api.Client) error {
	err := root.Sys().PutPolicyWithContext(ctx, migratedPolicy, "# The bootstrap sidecar writes this policy.")
	if err != nil {
		return fmt.Errorf("writing policy %s: %w", migratedPolicy, err)
	}
	return nil
}

// findPrefix determines the prefix of the names. root is nil unless the key store has a valid root token.
func (p *Provisioner) findPrefix(ctx context.Context, root *api.Client, have tokens) error {
	p.prefix = have.of(provisioner).prefix
	if root == nil {
		return nil
	}
	text, err := root.Sys().GetPolicyWithContext(ctx, migratedPolicy)
	if err != nil {
		return fmt.Errorf("reading policy %s: %w", migratedPolicy, err)
	}
	if text != "" {
		p.prefix = policies.MigratedPrefix
	}
	return nil
}

// name returns the name that one of the policies, and its token role, has in Vault.
func (p *Provisioner) name(policy string) string { return p.prefix + policy }

// role returns the path of a token role.
func (p *Provisioner) role(k kind) string { return "auth/token/roles/" + p.name(k.policy) }

// text returns the desired text of a policy.
func (p *Provisioner) text(policy string) string {
	return policies.WithPrefix(p.Policies[policy], p.prefix)
}
