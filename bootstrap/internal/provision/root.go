package provision

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/hashicorp/vault/api"
	"github.com/vaultproof/vaultproof/bootstrap/internal/failpoint"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/pkg/vault/ceremony"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// RootToken manages the root token in the key store, if there is one.
type RootToken struct {
	Vault  *vault.Client
	Ring   *keys.Ring
	Log    *slog.Logger
	shared bool // another deployment stores its root tokens in the same secret
}

// rootFound is the result of looking up the root token.
type rootFound struct {
	client  *api.Client // nil if there is no valid token
	version string      // of that token
	why     string      // why no token is valid
	found   bool        // the key store has an enabled version, valid or not
}

// Alive returns the version of a valid root token, or "" if the key store has none.
func (r *RootToken) Alive(ctx context.Context) (version string, err error) {
	root, err := r.find(ctx)
	return root.version, err
}

func (r *RootToken) find(ctx context.Context) (rootFound, error) {
	s, err := r.Ring.Read(ctx, r.Ring.Root())
	switch {
	case errors.Is(err, custody.ErrNotFound):
		return rootFound{why: err.Error()}, nil
	case errors.Is(err, custody.ErrCorrupt):
		return rootFound{found: true, why: err.Error()}, nil
	case err != nil:
		return rootFound{}, err
	}
	defer s.Payload.Wipe()
	client, alive, err := r.as(ctx, s.Payload)
	switch {
	case err != nil:
		return rootFound{}, err
	case !alive:
		return rootFound{found: true, why: "the token in secret " + r.Ring.Root() + " was revoked"}, nil
	}
	return rootFound{found: true, client: client, version: s.Version}, nil
}

// as returns a client that uses token, and reports whether the token is valid.
func (r *RootToken) as(ctx context.Context, token []byte) (client *api.Client, alive bool, err error) {
	if client, err = r.Vault.As(token); err != nil {
		return nil, false, err
	}
	if _, err := client.Auth().Token().LookupSelfWithContext(ctx); vault.Denied(err) {
		return client, false, nil
	} else if err != nil {
		return nil, false, fmt.Errorf("looking up the root token: %w", err)
	}
	return client, true, nil
}

// Retire revokes every readable root token in the key store, verifies the revocation, and destroys its version.
// Manually disabled versions are left unchanged.
func (r *RootToken) Retire(ctx context.Context) error { return r.retireExcept(ctx, "") }

func (r *RootToken) retireExcept(ctx context.Context, version string) error {
	versions, err := r.Ring.Versions(ctx, r.Ring.Root())
	if errors.Is(err, custody.ErrNotFound) {
		return nil
	} else if err != nil {
		return err
	}
	var errs []error
	for _, v := range versions {
		if v.State == custody.Enabled && v.Name != version {
			errs = append(errs, r.retire(ctx, v.Name))
		}
	}
	return errors.Join(errs...)
}

func (r *RootToken) retire(ctx context.Context, version string) error {
	s, err := r.Ring.ReadVersion(ctx, r.Ring.Root(), version)
	switch {
	case errors.Is(err, custody.ErrState): // the list lags: it is disabled or destroyed by now
		return nil
	case errors.Is(err, custody.ErrCorrupt):
		r.Log.Warn("destroying a corrupt version of the root token without revoking it; if that version ever held a valid root token, "+
			"find it with \"vault list auth/token/accessors\"", "secret", r.Ring.Root(), "version", version)
	case err != nil:
		return err
	default:
		if foreign, err := r.foreign(ctx, s.Payload); err != nil || foreign {
			s.Payload.Wipe()
			return err
		}
		if err := r.revoke(ctx, s.Payload); err != nil {
			return fmt.Errorf("version %s of secret %s: %w", version, r.Ring.Root(), err)
		}
	}
	if err := destroy(ctx, r.Ring.Store, r.Ring.Root(), version); err != nil {
		return fmt.Errorf("the root token is no longer valid, but its version in the key store could not be destroyed: %w", err)
	}
	r.Log.Info("revoked the root token and destroyed its version in the key store; if you need another, run bootstrap break-glass",
		"secret", r.Ring.Root(), "version", version)
	return nil
}

// foreign reports whether a token may belong to another deployment, which needs the version to revoke it.
func (r *RootToken) foreign(ctx context.Context, token custody.Payload) (bool, error) {
	if !r.shared {
		return false, nil
	}
	_, alive, err := r.as(ctx, token)
	return !alive, err
}

func (r *RootToken) revoke(ctx context.Context, token custody.Payload) error {
	defer token.Wipe()
	client, err := r.Vault.As(token)
	if err != nil {
		return err
	}
	failpoint.Hit("before-revoke-root")
	if err := ceremony.Revoke(ctx, client); err != nil {
		return err
	}
	failpoint.Hit("after-revoke-root")
	return nil
}

func disable(ctx context.Context, c keys.Store, id, version string) error {
	failpoint.Hit("before-disable-" + id)
	//lint:ignore ownership the sidecar claimed the secret when it had no token, and a valid token supersedes this one
	err := keys.Call(ctx, id, func(ctx context.Context) error { return c.Disable(ctx, id, version) })
	failpoint.Hit("after-disable-" + id)
	return err
}

func destroy(ctx context.Context, c keys.Store, id, version string) error {
	failpoint.Hit("before-destroy-" + id)
	//lint:ignore ownership the sidecar claimed the secret when it was empty, and this version holds no valid token
	err := keys.Call(ctx, id, func(ctx context.Context) error { return c.Destroy(ctx, id, version) })
	failpoint.Hit("after-destroy-" + id)
	return err
}
