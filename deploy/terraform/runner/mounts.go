package runner

import (
	"context"
	"fmt"
)

// mount is a secrets engine or an auth method. Its fields distinguish a module's mount from another at the same path.
type mount struct{ kind, description string }

// loginPrefix distinguishes the paths of auth methods from those of secrets engines.
const loginPrefix = "auth/"

// mounts returns all of Vault's mounts, by path with a trailing slash.
func (c command) mounts(ctx context.Context) (map[string]mount, error) {
	engines, err := c.vault.Sys().ListMountsWithContext(ctx)
	if err != nil {
		return nil, fmt.Errorf("listing Vault's secrets engines (the token needs read on sys/mounts): %w", err)
	}
	logins, err := c.vault.Sys().ListAuthWithContext(ctx)
	if err != nil {
		return nil, fmt.Errorf("listing Vault's auth methods (the token needs read on sys/auth): %w", err)
	}
	all := map[string]mount{}
	for path, engine := range engines {
		all[path] = mount{engine.Type, engine.Description}
	}
	for path, login := range logins {
		all[loginPrefix+path] = mount{login.Type, login.Description}
	}
	return all, nil
}
