package target

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/vault/ceremony"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// HandoverTokenSecret is the suffix of the secret that holds the sidecar's own token. Its policy allows starting a
// key ceremony.
const HandoverTokenSecret = "handover-token"

const (
	// rootTTL is the TTL of the BreakGlass token, in case the run is killed before it revokes the token.
	rootTTL = 30 * time.Minute
	// revokeFor is how long the revocation is retried, which allows for an election. revokeEvery is the interval.
	revokeFor   = 45 * time.Second
	revokeEvery = time.Second
)

// ErrRawAudit means that no root token was generated, because Vault would have logged the keys.
var ErrRawAudit = errors.New("an audit device has log_raw, and would log the unseal keys in plaintext")

// WithRoot calls do with an admin client of the active pod. The client uses the admin token if there is one,
// otherwise a token from [Target.BreakGlass]. It returns [ErrNoPrivilege] if neither is available, or if Vault denies
// a request with the admin token.
func (t *Target) WithRoot(ctx context.Context, do func(context.Context, *api.Client) error) error {
	if len(t.admin) > 0 {
		return withUserToken(ctx, t.ActiveClient, t.admin, do)
	}
	if err := t.unusableToken(); err != nil {
		return err
	}
	return t.BreakGlass(ctx, do)
}

// BreakGlass generates a root token with the unseal keys from the target file or the key store, and calls do with a
// client of the active pod that uses it. The token has a TTL and is always revoked when do returns. It returns
// [ErrNoPrivilege] if the keys cannot be read or Vault rejects them, and also [ErrRawAudit] if it must not send them.
func (t *Target) BreakGlass(ctx context.Context, do func(context.Context, *api.Client) error) error {
	shares, err := t.shares(ctx)
	if err != nil {
		return t.withTokenHint(err)
	}
	starter, err := t.starter(ctx)
	if err != nil {
		return err
	}
	defer clear(starter)
	r := rootAccess{reach: t.ActiveClient, shares: shares, starter: starter}
	r.lister, _ = t.ProvisionerToken(ctx) // key holders may have no token
	defer clear(r.lister)
	return r.use(ctx, do)
}

// reach returns a client of the currently active pod, without a token, and a function that closes it.
type reach func(context.Context) (*api.Client, func(), error)

// use calls do with such a client, and closes it afterward.
func (to reach) use(ctx context.Context, token []byte, do func(context.Context, *api.Client) error) error {
	client, done, err := to(ctx)
	if err != nil {
		return err
	}
	defer done()
	client.SetToken(string(token))
	return do(ctx, client)
}

// withUserToken calls do with a client that uses the user's token. That token is used directly and is not revoked: only a root
// token can create a root token, and next to a new one the user's token would look like a forgotten root token.
func withUserToken(ctx context.Context, to reach, token []byte, do func(context.Context, *api.Client) error) error {
	return to.use(ctx, token, func(ctx context.Context, client *api.Client) error {
		err := do(ctx, client)
		if vaultclient.Forbidden(err) {
			return fmt.Errorf("%w: the token %s was denied: %w", ErrNoPrivilege, userToken, err)
		}
		return err
	})
}

// Grants returns [ErrNoPrivilege] unless the client's token has all the capabilities on a path. Call it before a
// change that could not be undone without them.
func Grants(ctx context.Context, client *api.Client, path string, capabilities ...string) error {
	have, err := client.Sys().CapabilitiesSelfWithContext(ctx, path)
	if err != nil {
		return fmt.Errorf("querying the token's capabilities on %s: %w", path, err)
	}
	if slices.Contains(have, "root") {
		return nil
	}
	for _, one := range capabilities {
		if !slices.Contains(have, one) {
			return fmt.Errorf("%w: the operation requires %s on %s, but the token has %s",
				ErrNoPrivilege, strings.Join(capabilities, ", "), path, strings.Join(have, ", "))
		}
	}
	return nil
}

// rootAccess holds what is needed to generate and use a root token.
type rootAccess struct {
	reach   reach
	shares  ceremony.Shares
	starter []byte // the token that starts the ceremony; may be nil
	lister  []byte // a token that may be able to list the audit devices; may be nil
}

func (r rootAccess) use(ctx context.Context, do func(context.Context, *api.Client) error) (err error) {
	client, done, err := r.reach(ctx)
	if err != nil {
		return err
	}
	defer done()
	err = r.refuseRawAudit(ctx, client)
	if err != nil {
		return err
	}
	token, err := r.make(ctx, client)
	if err != nil {
		return err
	}
	defer clear(token)
	defer func() { err = errors.Join(err, r.revoke(ctx, token)) }()
	client.SetToken(string(token))
	return do(ctx, client)
}

// refuseRawAudit passes if there is no token to list the audit devices with, because the keys are then the only way to
// get one.
func (r rootAccess) refuseRawAudit(ctx context.Context, client *api.Client) error {
	if len(r.lister) == 0 {
		return nil
	}
	client.SetToken(string(r.lister))
	defer client.ClearToken()
	devices, err := client.Sys().ListAuditWithContext(ctx)
	if vaultclient.Forbidden(err) {
		return fmt.Errorf("%w: the unseal keys were not sent, because an audit device may log them, and the token may not read "+
			"sys/audit: pass a valid token with the policy of `vaultproof setup failover --policy`", ErrNoPrivilege)
	}
	if err != nil {
		return fmt.Errorf("listing the audit devices before sending the unseal keys: %w", err)
	}
	for path, device := range devices {
		if vaultclient.LogsRaw(device.Options) {
			return fmt.Errorf("%w: %w: run `vault audit disable %s`", ErrNoPrivilege, ErrRawAudit, path)
		}
	}
	return nil
}

// make returns a root token with a TTL. The token from the ceremony has none, so it only creates that token and is
// then revoked.
func (r rootAccess) make(ctx context.Context, client *api.Client) ([]byte, error) {
	permanent, err := ceremony.Root(ctx, client, r.shares, r.starter)
	if errors.Is(err, ceremony.ErrShares) || errors.Is(err, ceremony.ErrDenied) {
		return nil, fmt.Errorf("%w: %w", ErrNoPrivilege, err)
	} else if err != nil {
		return nil, err
	}
	defer clear(permanent)
	token, err := createExpiringRoot(ctx, client, permanent)
	if err := errors.Join(err, r.revoke(ctx, permanent)); err != nil {
		clear(token) // the token expires by itself
		return nil, err
	}
	return token, nil
}

// createExpiringRoot uses a root token to create an orphan root token with a TTL of rootTTL.
func createExpiringRoot(ctx context.Context, client *api.Client, root []byte) ([]byte, error) {
	rootClient, err := client.Clone()
	if err != nil {
		return nil, fmt.Errorf("copying the client of the active pod: %w", err)
	}
	rootClient.SetToken(string(root))
	s, err := rootClient.Auth().Token().CreateOrphanWithContext(ctx, &api.TokenCreateRequest{
		Policies: []string{"root"}, TTL: rootTTL.String(), ExplicitMaxTTL: rootTTL.String(), DisplayName: "vaultproof",
	})
	if err != nil {
		return nil, fmt.Errorf("creating a root token with a TTL: %w", err)
	}
	if s == nil || s.Auth == nil || s.Auth.ClientToken == "" {
		return nil, errors.New("creating a root token with a TTL: Vault's response contains no token")
	}
	return []byte(s.Auth.ClientToken), nil
}

// revoke revokes a root token on the pod that is active at the time of each attempt.
func (r rootAccess) revoke(ctx context.Context, token []byte) error {
	retry := kube.Retry{Interval: revokeEvery, Timeout: revokeFor, Pending: "no request was sent"}
	revoke := func(ctx context.Context) error { return r.reach.use(ctx, token, ceremony.Revoke) }
	err := retry.Do(context.WithoutCancel(ctx), revoke)
	if err != nil {
		return fmt.Errorf("a root token was created and could not be revoked within %s: %w", revokeFor, err)
	}
	return nil
}

// ActiveClient returns an unauthenticated client for the active pod, and a function that closes it.
func (t *Target) ActiveClient(ctx context.Context) (*api.Client, func(), error) {
	active, err := t.Active(ctx)
	if err != nil {
		return nil, nil, err
	}
	return t.Pod(ctx, active.Pod.Name)
}

// starter returns the sidecar's token for starting a key ceremony, which Vault requires since 2.0. If the run cannot
// read one from the key store, it returns the admin token, or nil.
func (t *Target) starter(ctx context.Context) ([]byte, error) {
	token, err := t.Secret(ctx, HandoverTokenSecret)
	if errors.Is(err, custody.ErrNotFound) || errors.Is(err, custody.ErrDenied) || errors.Is(err, ErrNoCustody) {
		return slices.Clone(t.admin), nil
	}
	return token, err
}
