package provision

import (
	"context"
	"fmt"

	"github.com/vaultproof/vaultproof/bootstrap/failpoint"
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
	for _, k := range kinds {
		//lint:ignore ownership the sidecar wrote this role, whose tokens have only the sidecar's policy
		err := root.client.Sys().RevokePrefixWithContext(ctx, "auth/token/create/"+p.name(k.policy)+"/")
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
