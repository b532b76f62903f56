package walk

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// Token is the result of auth/token/lookup-accessor. It does not contain the token itself.
type Token struct {
	Accessor, DisplayName string
	// Path is where the token was created, such as auth/token/create or auth/kubernetes/login.
	Path string
	// Role is the token role, if the token was created with one.
	Role string
	// Policies includes the policies from the token's identity.
	Policies []string
	// Expires is zero for a token that never expires. LastRenewed is zero for one that was never renewed.
	Created, Expires, LastRenewed time.Time
	// CreationTTL is the TTL at creation. ExplicitMaxTTL and Period are 0 if the token has none.
	CreationTTL, ExplicitMaxTTL, Period time.Duration
	Renewable, Orphan                   bool
}

// Root reports whether the token has the root policy.
func (t Token) Root() bool { return slices.Contains(t.Policies, "root") }

// TokenSample is the result of [Tokens]. Checks share it, and must not modify it.
type TokenSample struct {
	// Tokens are the sampled tokens that were still valid at their lookup.
	Tokens []Token
	// Accessors lists the accessors of all tokens, sampled or not.
	Accessors []string
	// Own is the token that listed the others. Its accessor is empty if it is a batch token.
	Own      Token
	Coverage report.Coverage
}

// Tokens looks up Vault's service tokens, or a sample of [MaxTokens], once per run.
func Tokens(ctx context.Context, r *conformance.Case) (TokenSample, error) {
	return conformance.Share(ctx, r, "tokens", func(ctx context.Context) (sample TokenSample, err error) {
		err = ReadTokens(ctx, r, func(c *api.Client) (err error) {
			sample, err = SampleTokens(ctx, c, r.Rand, MaxTokens)
			return err
		})
		return sample, err
	})
}

// ReadTokens calls do with a rate-limited client that may look up tokens. It uses the supplied admin token if there is
// one, and otherwise the token of [Read]. As a last resort, it generates a temporary root token from the unseal keys.
func ReadTokens(ctx context.Context, r *conformance.Case, do func(*api.Client) error) error {
	if !r.Target.HasAdminToken() {
		if err := Read(ctx, r, do); !Denied(err) || r.Target.ReadsOnly() {
			return err
		}
	}
	return r.Target.WithRoot(ctx, func(_ context.Context, root *api.Client) error {
		limited, err := Limit(root)
		if err != nil {
			return err
		}
		return do(limited)
	})
}

// SampleTokens lists the accessors and looks up at most limit of them. Checks use [Tokens], which shares the result.
func SampleTokens(ctx context.Context, c *api.Client, random *rand.Rand, limit int) (TokenSample, error) {
	self, err := c.Auth().Token().LookupSelfWithContext(ctx)
	if err != nil {
		return TokenSample{}, fmt.Errorf("looking up the token of this run: %w", err)
	}
	if self == nil {
		return TokenSample{}, errors.New("looking up the token of this run: Vault returned no data")
	}
	sample := TokenSample{Own: parseToken(self.Data)}
	if sample.Accessors, err = Keys(ctx, c, "auth/token/accessors"); err != nil {
		return TokenSample{}, err
	}
	sample.Tokens, sample.Coverage, err = LookupTokens(ctx, c, random, sample.Accessors, limit)
	return sample, err
}

// LookupTokens looks up at most limit of the accessors, and returns the tokens that are still valid.
func LookupTokens(ctx context.Context, c *api.Client, random *rand.Rand, accessors []string, limit int) ([]Token, report.Coverage, error) {
	tokens, coverage, err := Sample(ctx, random, "tokens", accessors, limit, func(ctx context.Context, accessor string) (Token, error) {
		secret, err := c.Auth().Token().LookupAccessorWithContext(ctx, accessor)
		switch {
		case tokenGone(err), err == nil && secret == nil, vaultclient.Forbidden(err) && mayLookUp(ctx, c):
			return Token{}, nil
		case err != nil:
			return Token{}, fmt.Errorf("looking up a token by its accessor: %w", err)
		}
		return parseToken(secret.Data), nil
	})
	return slices.DeleteFunc(tokens, func(t Token) bool { return t.Accessor == "" }), coverage, err
}

// tokenGone reports whether a lookup failed because the token has expired or was revoked. Vault returns 403 both for
// that and for a missing permission, so only the message distinguishes them.
func tokenGone(err error) bool {
	response, ok := errors.AsType[*api.ResponseError](err)
	if !ok {
		return false
	}
	message := strings.Join(response.Errors, " ")
	return response.StatusCode == http.StatusBadRequest || response.StatusCode == http.StatusNotFound ||
		strings.Contains(message, "invalid accessor") || strings.Contains(message, "bad token")
}

// mayLookUp reports whether the client has permission to look up accessors. Vault also responds with "permission denied"
// for an accessor that has outlived its token, such as after a failover during a login, but not for one that never existed.
func mayLookUp(ctx context.Context, c *api.Client) bool {
	_, err := c.Auth().Token().LookupAccessorWithContext(ctx, "vaultproof-permission-check")
	return err != nil && strings.Contains(err.Error(), "invalid accessor")
}

func parseToken(data Fields) Token {
	token := Token{
		Accessor: data.Text("accessor"), DisplayName: data.Text("display_name"), Path: data.Text("path"),
		Role:     data.Text("role"),
		Policies: append(Strings(data["policies"]), Strings(data["identity_policies"])...),
		Expires:  data.Date("expire_time"), LastRenewed: data.Date("last_renewal"),
		CreationTTL: data.Seconds("creation_ttl"), ExplicitMaxTTL: data.Seconds("explicit_max_ttl"),
		Period:    data.Seconds("period"),
		Renewable: data["renewable"] == true, Orphan: data["orphan"] == true,
	}
	if at := data.Number("creation_time"); at > 0 {
		token.Created = time.Unix(at, 0).UTC()
	}
	return token
}
