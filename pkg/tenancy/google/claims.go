package google

import (
	"fmt"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// Settings of the role in the admin module of deploy/terraform that determine who can log in.
const (
	roleName = "admin"
	// maxJWTLifetime is the role's max_jwt_exp.
	maxJWTLifetime = 5 * time.Minute
)

// role returns the role that the module writes.
func role(admins ...string) map[string]any {
	return map[string]any{
		"type": "iam", "bound_service_accounts": admins, "max_jwt_exp": int(maxJWTLifetime.Seconds()),
		"allow_gce_inference": false, "add_group_aliases": false,
		"token_policies": []string{"admin"}, "token_no_default_policy": true, "token_type": "service",
		"token_ttl": 3600, "token_max_ttl": 3600, "token_explicit_max_ttl": 3600,
	}
}

// signed returns a JWT as signJwt does: the caller chooses the claims, and Google chooses the key.
func (a *account) signed(claims jwt.Claims) (string, error) {
	return signJWT(jose.SigningKey{Algorithm: jose.RS256, Key: a.key}, a.keyID, claims)
}

func signJWT(key jose.SigningKey, id string, claims jwt.Claims) (string, error) {
	signer, err := jose.NewSigner(key, (&jose.SignerOptions{}).WithType("JWT").WithHeader("kid", id))
	if err != nil {
		return "", fmt.Errorf("signing a JWT: %w", err)
	}
	text, err := jwt.Signed(signer).Claims(claims).Serialize()
	if err != nil {
		return "", fmt.Errorf("signing a JWT: %w", err)
	}
	return text, nil
}

// claims returns login claims for a role that expire after the given duration.
func claims(of *account, role string, duration time.Duration) jwt.Claims {
	return jwt.Claims{Subject: of.email, Audience: jwt.Audience{"vault/" + role}, Expiry: jwt.NewNumericDate(time.Now().Add(duration))}
}

// testAccounts holds the accounts of the trial.
type testAccounts struct {
	admin, left, unauthorized *account
}

// loginCase is one login attempt.
type loginCase struct {
	what    string
	verdict verdict
	jwt     func() (string, error)
}

// verdict is the expected result of a login.
type verdict string

const (
	admit  verdict = "admit"
	refuse verdict = "refuse"
	// show reports a result without evaluating it, for behavior that Vault has no setting for.
	show verdict = "show"
)

// loginCases returns one login that must succeed, those that must fail, and one that is only reported.
func (p testAccounts) loginCases() []loginCase {
	sign := func(by *account, c func() jwt.Claims) func() (string, error) {
		return func() (string, error) { return by.signed(c()) }
	}
	of := func(a *account, role string, duration time.Duration) func() jwt.Claims {
		return func() jwt.Claims { return claims(a, role, duration) }
	}
	const skew = 10 * time.Minute
	return []loginCase{
		{"an admin", admit, sign(p.admin, of(p.admin, roleName, time.Minute))},
		{"an account that is not listed", refuse, sign(p.unauthorized, of(p.unauthorized, roleName, time.Minute))},
		{"a listed account that was deleted", refuse, sign(p.left, of(p.left, roleName, time.Minute))},
		{"another account that claims to be an admin", refuse, sign(p.unauthorized, of(p.admin, roleName, time.Minute))},
		{"another account that uses an admin's key ID", refuse, func() (string, error) {
			return signJWT(jose.SigningKey{Algorithm: jose.RS256, Key: p.unauthorized.key}, p.admin.keyID, claims(p.admin, roleName, time.Minute))
		}},
		{"a JWT that uses an admin's certificate as an HMAC secret", refuse, func() (string, error) {
			return signJWT(jose.SigningKey{Algorithm: jose.HS256, Key: p.admin.cert}, p.admin.keyID, claims(p.admin, roleName, time.Minute))
		}},
		{"an admin's JWT for another role", refuse, sign(p.admin, of(p.admin, "reader", time.Minute))},
		{"an admin's JWT that has expired", refuse, sign(p.admin, of(p.admin, roleName, -2*time.Minute))},
		{"an admin's JWT that never expires", refuse, sign(p.admin, func() jwt.Claims {
			c := claims(p.admin, roleName, time.Minute)
			c.Expiry = nil
			return c
		})},
		{"an admin's JWT that is valid for longer than the role allows", refuse, sign(p.admin, of(p.admin, roleName, 2*maxJWTLifetime))},
		{"an admin's JWT that is valid for longer than any role allows", refuse, sign(p.admin, of(p.admin, roleName, 2*time.Hour))},
		{"an admin whose clock is ten minutes behind", refuse, sign(p.admin, of(p.admin, roleName, maxJWTLifetime-skew))},
		{"an admin whose clock is ten minutes ahead", refuse, sign(p.admin, of(p.admin, roleName, maxJWTLifetime+skew))},
		// If an admin's account signs such a JWT for another service, that service can log in as the admin.
		// Google's own tokens always have an audience.
		{"an admin's JWT without an audience", show, sign(p.admin, func() jwt.Claims {
			c := claims(p.admin, roleName, time.Minute)
			c.Audience = nil
			return c
		})},
		{"a string that is not a JWT", refuse, func() (string, error) { return "vaultproof.is.nobody", nil }},
	}
}
