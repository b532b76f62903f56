package provision

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/bootstrap/internal/failpoint"
)

// Reissue revokes the stack's tokens with their children, and issues new ones. That includes superseded tokens, which
// stay valid for as long as their holder renews them. rootVersion is the newest root token in the key store. It is
// revoked last, so that the sidecar can finish after a crash.
func (p *Provisioner) Reissue(ctx context.Context, rootVersion string) error {
	have, err := p.lookupAll(ctx)
	if err != nil {
		return err
	}
	root, err := p.root().find(ctx)
	if err != nil {
		return err
	}
	if root.client == nil {
		return fmt.Errorf("no root token is available to revoke the tokens (%s)", root.why)
	}
	err = p.findPrefix(ctx, root.client, have)
	if err != nil {
		return err
	}
	for _, k := range slices.Backward(kinds) { // the provisioner first, because it can create the others
		err := revokeRole(ctx, root.client, p.name(k.policy))
		stored := have.of(k)
		if err == nil && stored != nil && stored.alive { // a root token may have created it without the role
			//lint:ignore ownership this is the token in the sidecar's secret
			err = root.client.Auth().Token().RevokeTreeWithContext(ctx, stored.client.Token())
		}
		if err != nil {
			return fmt.Errorf("revoking the %s tokens: %w", k.policy, err)
		}
		failpoint.Hit("after-revoke-tokens-" + k.policy)
	}
	err = p.root().retireExcept(ctx, rootVersion) // also with KeepRoot
	if err != nil {
		return err
	}
	result, err := p.Ensure(ctx)
	if err != nil {
		return err
	}
	return result.asError()
}

// revokeRole revokes the tokens of a role until there are none, because one may create its successor meanwhile.
func revokeRole(ctx context.Context, root *api.Client, role string) error {
	prefix := "auth/token/create/" + role + "/"
	for range 10 {
		//lint:ignore ownership the sidecar wrote this role, whose tokens have only the sidecar's policy
		err := root.Sys().RevokePrefixWithContext(ctx, prefix)
		if err != nil {
			return err
		}
		left, err := root.Logical().ListWithContext(ctx, "sys/leases/lookup/"+prefix)
		if err != nil || left == nil {
			return err
		}
	}
	return errors.New("a client keeps creating them: find it in the audit log")
}
