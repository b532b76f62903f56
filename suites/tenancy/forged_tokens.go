package tenancy

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// signedByAPIServers are the algorithms that API servers sign tokens with.
var signedByAPIServers = []jose.SignatureAlgorithm{jose.RS256, jose.RS384, jose.RS512, jose.ES256, jose.ES384, jose.ES512}

// claimsOf returns a token's claims and key ID, without verifying it.
func claimsOf(token string) (claims map[string]any, key string, err error) {
	parsed, err := jwt.ParseSigned(token, signedByAPIServers)
	if err == nil {
		err = parsed.UnsafeClaimsWithoutVerification(&claims)
	}
	if err != nil {
		return nil, "", fmt.Errorf("reading the claims of a token issued by the tenant's API server: %w", err)
	}
	return claims, parsed.Headers[0].KeyID, nil
}

// signedElsewhere returns a token with the same claims and key ID, signed with a new key as if by another cluster.
func signedElsewhere(token string) (string, error) {
	claims, id, err := claimsOf(token)
	if err != nil {
		return "", err
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return "", fmt.Errorf("generating a signing key for a simulated cluster: %w", err)
	}
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: key}, (&jose.SignerOptions{}).WithHeader("kid", id))
	if err != nil {
		return "", fmt.Errorf("signing a token as another cluster: %w", err)
	}
	forged, err := jwt.Signed(signer).Claims(claims).Serialize()
	return forged, withPrefix("signing a token as another cluster", err)
}

// unsigned returns a token with the same claims, the algorithm "none" and no signature.
func unsigned(token string) (string, error) {
	claims, _, err := claimsOf(token)
	if err != nil {
		return "", err
	}
	body, err := json.Marshal(claims)
	if err != nil {
		return "", fmt.Errorf("encoding the claims of an unsigned token: %w", err)
	}
	encode := base64.RawURLEncoding.EncodeToString
	return encode([]byte(`{"alg":"none","typ":"JWT"}`)) + "." + encode(body) + ".", nil
}
