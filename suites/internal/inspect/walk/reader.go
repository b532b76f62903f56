package walk

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/hashicorp/vault/api"
	"golang.org/x/time/rate"

	"github.com/vaultproof/vaultproof/deploy/audit"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

const (
	// readerName is the prefix of the reader's policy and token role. The stack's provisioner policy allows it.
	readerName = "vaultproof-reader"
	// readerTTL limits the reader's token if the run is killed before it revokes the token.
	readerTTL = "1h"
	// readerUse is how long new requests get the same token. The gates use it for the entire run.
	readerUse = 30 * time.Minute
)

// Read calls do with a rate-limited client of the active pod that can read Vault's configuration. The client uses a
// temporary token with the policy in deploy/audit. If the run is read-only or may not create that token, the client
// uses the supplied token. [Denied] is true for the error if there is no token.
func Read(ctx context.Context, r *conformance.Case, do func(*api.Client) error) error {
	return ReadOn(ctx, r, "", do)
}

// ReadOn is like [Read] for a specific pod. An empty name means the active pod.
func ReadOn(ctx context.Context, r *conformance.Case, pod string, do func(*api.Client) error) error {
	token, err := conformance.Keep(ctx, r, readerName, readerUse, func(ctx context.Context) (string, error) {
		return readerToken(ctx, r)
	})
	if err != nil {
		return err
	}
	return withToken(ctx, r.Target, pod, token, do)
}

func withToken(ctx context.Context, t *target.Target, pod, token string, do func(*api.Client) error) error {
	if pod == "" {
		active, err := t.Active(ctx)
		if err != nil {
			return err
		}
		pod = active.Pod.Name
	}
	client, done, err := t.Pod(ctx, pod)
	if err != nil {
		return err
	}
	defer done()
	client.SetToken(token)
	if client, err = Limit(client); err != nil {
		return err
	}
	return do(client)
}

// asProvisioner uses the supplied token or the provisioner token, or else a root token from the key store.
func asProvisioner(ctx context.Context, t *target.Target, do func(*api.Client) error) error {
	token, err := t.ProvisionerToken(ctx)
	if errors.Is(err, custody.ErrNotFound) {
		token, err = t.Secret(ctx, target.RootTokenSecret)
	}
	if err != nil {
		return err
	}
	defer clear(token)
	return withToken(ctx, t, "", string(token), do)
}

func readerToken(ctx context.Context, r *conformance.Case) (token string, err error) {
	err = asProvisioner(ctx, r.Target, func(c *api.Client) error {
		if r.Target.ReadsOnly() {
			token = c.Token()
			return nil
		}
		r.AtEnd(func(ctx context.Context) error {
			if err := asProvisioner(ctx, r.Target, func(c *api.Client) error { return removeReader(ctx, c, token) }); err != nil {
				slog.Warn("cannot remove the read-only policy and token role from Vault", "names", readerName, "reason", err.Error())
			}
			return nil // the token expires, and the next run removes the policy and the role
		})
		token, err = createReader(ctx, c)
		if vaultclient.Forbidden(err) {
			token = c.Token()
			return nil
		}
		return err
	})
	return token, err
}

// readerRules extend the audit policy for the temporary token. It revokes itself, counts what Vault stores, and cannot
// know the paths of the PKI mounts in advance.
const readerRules = `path "auth/token/revoke-self" { capabilities = ["update"] }
path "sys/internal/counters/entities" { capabilities = ["read"] }
path "sys/policies/acl/" { capabilities = ["list"] }
path "identity/entity-alias/id" { capabilities = ["list"] }
path "identity/group/name" { capabilities = ["list"] }
path "+/roles" { capabilities = ["list"] }
path "+/roles/+" { capabilities = ["read"] }
path "+/issuer/+" { capabilities = ["read"] }
path "+/certs" { capabilities = ["list"] }
path "+/config/crl" { capabilities = ["read"] }
path "+/config/auto-tidy" { capabilities = ["read"] }
`

func createReader(ctx context.Context, c *api.Client) (string, error) {
	auth, err := target.MakeToken(ctx, c, readerName, audit.Policy+readerRules+nestedRules(), readerTTL)
	if err != nil {
		return "", err
	}
	return auth.ClientToken, nil
}

// removeReader revokes the token and removes its role and policy. It does not revoke a supplied token.
func removeReader(ctx context.Context, c *api.Client, token string) error {
	if token == "" || token == c.Token() {
		return nil
	}
	return errors.Join(vaultclient.RevokeToken(ctx, c, token), target.RemoveRole(ctx, c, readerName))
}

// Denied is [target.Denied].
func Denied(err error) bool { return target.Denied(err) }

// Rate is the number of requests per second that all clients from [Limit] send to Vault together.
const Rate = 200

// requestTimeout allows for long lists. Vault cannot page them, and reads every token to list the accessors.
const requestTimeout = time.Minute

// limiter is shared by all checks, because a process performs one run.
var limiter = rate.NewLimiter(Rate, concurrency)

// Limit returns a copy of a client that keeps to [Rate]. It shares the connections of the original.
func Limit(c *api.Client) (*api.Client, error) {
	config := c.CloneConfig()
	config.Limiter, config.Timeout = limiter, requestTimeout
	limited, err := api.NewClient(config)
	if err != nil {
		return nil, fmt.Errorf("creating a rate-limited Vault client: %w", err)
	}
	limited.SetHeaders(c.Headers()) // replaces a namespace from the environment
	limited.SetToken(c.Token())
	return limited, nil
}
