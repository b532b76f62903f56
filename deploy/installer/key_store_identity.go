package installer

import (
	"context"
	"fmt"
	"regexp"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/google"
	"golang.org/x/oauth2/google/externalaccount"

	"github.com/vaultproof/vaultproof/deploy/stack"
)

const (
	googleEndpoint = "secretmanager.googleapis.com:443"
	googleScope    = "https://www.googleapis.com/auth/cloud-platform"
	// googleAccount is the annotation that names the Google service account that pods impersonate.
	googleAccount = "iam.gke.io/gcp-service-account"
)

// gkeIssuer matches the issuer of a GKE cluster's tokens, and captures the cluster's project.
var gkeIssuer = regexp.MustCompile(`^https://container\.googleapis\.com/v1/projects/([a-z0-9-]+)/`)

// switchedTokens lets the caller replace the identity of a connection between calls.
type switchedTokens struct{ oauth2.TokenSource }

// vaultTokens returns the tokens with which Vault's pods authenticate to the key store.
func (c *accessCheck) vaultTokens(ctx context.Context) (oauth2.TokenSource, error) {
	if c.stack.Custody.Endpoint != "" {
		return c.accountTokens(ctx, vaultAccount)
	}
	objects, err := stack.Render(c.stack)
	if err != nil {
		return nil, err
	}
	if account := objects.Find("ServiceAccount", vaultAccount); account == nil || account.GetAnnotations()[googleAccount] != "" {
		return nil, fmt.Errorf("Vault's pods do not authenticate directly as service account %s", vaultAccount)
	}
	return c.federatedTokens(ctx)
}

// removerTokens returns the tokens with which Remove deletes the keys.
func (c *accessCheck) removerTokens(ctx context.Context) (oauth2.TokenSource, error) {
	if c.stack.Custody.Endpoint != "" {
		return c.accountTokens(ctx, RemoverAccount)
	}
	return google.DefaultTokenSource(ctx, googleScope)
}

func (c *accessCheck) accountTokens(ctx context.Context, account string) (oauth2.TokenSource, error) {
	token, err := c.accounts.token(ctx, account, c.stack.Custody.Audience)
	if err != nil {
		return nil, fmt.Errorf("requesting a token of service account %s: %w", account, err)
	}
	return oauth2.StaticTokenSource(&oauth2.Token{AccessToken: token}), nil
}

// federatedTokens exchanges a token of Vault's service account at Google's Security Token Service, as GKE's metadata
// server does for a pod. A first token reveals the cluster's identity, which determines the audience of the second.
func (c *accessCheck) federatedTokens(ctx context.Context) (oauth2.TokenSource, error) {
	first, err := c.accounts.token(ctx, vaultAccount, googleAudience)
	if err != nil {
		return nil, fmt.Errorf("requesting a token of service account %s: %w", vaultAccount, err)
	}
	var claims jwt.Claims
	parsed, err := jwt.ParseSigned(first, []jose.SignatureAlgorithm{jose.RS256, jose.ES256})
	if err == nil {
		err = parsed.UnsafeClaimsWithoutVerification(&claims)
	}
	if err != nil {
		return nil, fmt.Errorf("reading the issuer of a service account token: %w", err)
	}
	project := gkeIssuer.FindStringSubmatch(claims.Issuer)
	if project == nil {
		return nil, fmt.Errorf("the token issuer %s is not a GKE cluster", claims.Issuer)
	}
	pool := project[1] + ".svc.id.goog"
	return externalaccount.NewTokenSource(ctx, externalaccount.Config{
		Audience: "identitynamespace:" + pool + ":" + claims.Issuer, Scopes: []string{googleScope},
		SubjectTokenType: "urn:ietf:params:oauth:token-type:jwt", SubjectTokenSupplier: poolTokens{c.accounts, pool},
	})
}

// poolTokens supplies tokens of Vault's service account for a Workload Identity pool.
type poolTokens struct {
	accounts *remover
	pool     string
}

// SubjectToken implements externalaccount.SubjectTokenSupplier.
func (p poolTokens) SubjectToken(ctx context.Context, _ externalaccount.SupplierOptions) (string, error) {
	return p.accounts.token(ctx, vaultAccount, p.pool)
}
