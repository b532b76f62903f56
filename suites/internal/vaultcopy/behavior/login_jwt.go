package behavior

import (
	"cmp"
	"crypto/rand"
	"crypto/x509"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// issuer signs JWTs in place of an identity provider or a cluster. Only the copies trust its key.
type issuer struct {
	signer jose.Signer
	// publicKey and certificate are in PEM format.
	publicKey, certificate string
}

func newIssuer(keys keyring) (*issuer, error) {
	key, err := keys.get(keySpec{"rsa", 2048})
	if err != nil {
		return nil, err
	}
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{NotBefore: time.Now(), NotAfter: time.Now().Add(24 * time.Hour)}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.RS256, Key: key}, nil)
	return &issuer{signer, encodePEM("PUBLIC KEY", public), encodePEM("CERTIFICATE", certificate)}, err
}

// sign returns a JWT that is valid for the longest rehearsal, even if the clock of the cluster differs.
func (i *issuer) sign(claims body) string {
	start := jwt.NewNumericDate(time.Now().Add(-time.Hour))
	validity := jwt.Claims{IssuedAt: start, NotBefore: start, Expiry: jwt.NewNumericDate(time.Now().Add(24 * time.Hour))}
	// The claims were decoded from JSON. Without a token, the login would fail on both versions.
	signed, _ := jwt.Signed(i.signer).Claims(map[string]any(claims)).Claims(validity).Serialize()
	return signed
}

type jwtConfig struct {
	Keys        []string `json:"jwt_validation_pubkeys"`
	Algorithms  []string `json:"jwt_supported_algs"`
	Issuer      string   `json:"bound_issuer"`
	DefaultRole string   `json:"default_role"`
}

type jwtRole struct {
	Type          string            `json:"role_type"`
	Audiences     []string          `json:"bound_audiences"`
	Subject       string            `json:"bound_subject"`
	Claims        body              `json:"bound_claims"`
	ClaimsType    string            `json:"bound_claims_type"`
	Mappings      map[string]string `json:"claim_mappings"`
	UserClaim     string            `json:"user_claim"`
	UserIsPointer bool              `json:"user_claim_json_pointer"`
	GroupsClaim   string            `json:"groups_claim"`
}

// jwt makes the auth method trust our issuer, and logs in with the claims that each role requires.
func (a *accessRecorder) jwt(mount string) {
	path := "auth/" + mount
	a.eachRole("JWT roles", path+"role/", func(name string, stored response) {
		configured := a.cached(get(path + "config"))
		if !a.readable("mount's configuration", configured) {
			return
		}
		config, role := dataOf[jwtConfig](configured), dataOf[jwtRole](stored)
		setup, loginRole := []request{put(path+"config", config.trusting(a.issuer))}, name
		if role.Type == "oidc" { // such a role accepts no JWT, so a duplicate replaces it
			a.replaced.add(groupKey{text: "a JWT with the same claims replaces it"}, "the browser flow of "+a.scope.role)
			duplicate := dataOf[body](stored)
			role.Audiences, loginRole = append(role.Audiences, ownName), ownName
			duplicate["role_type"], duplicate["bound_audiences"] = "jwt", role.Audiences
			setup = append(setup, remove(path+"role/"+ownName), put(path+"role/"+ownName, duplicate))
		}
		usesRole := func(known alias) bool { return known.Metadata["role"] == name || known.Metadata["role"] == "" }
		for _, user := range a.usersOf(mount, usesRole) {
			claims := role.claims(config.Issuer, user.alias, a.externalGroups(user))
			login := put(path+"login", body{"role": loginRole, "jwt": a.issuer.sign(claims)})
			a.record(probe{area: Logins, subject: user.describe(name), private: role.mappedValues(user.alias), run: func(s *session) {
				for _, step := range setup {
					got := s.prepare(step)
					if !got.worked() {
						return
					}
				}
				observeLogin(s, login)
			}})
		}
	})
}

// trusting keeps the static keys, with which the user's own test may log in. A copy cannot reach other key sources.
func (c jwtConfig) trusting(own *issuer) body {
	config := body{
		"jwt_validation_pubkeys": append(c.Keys, own.publicKey), "bound_issuer": c.Issuer, "default_role": c.DefaultRole,
	}
	if len(c.Algorithms) > 0 {
		config["jwt_supported_algs"] = distinct(append(c.Algorithms, "RS256"))
	}
	return config
}

func (r jwtRole) mappedValues(user alias) (values []string) {
	for _, key := range r.Mappings {
		values = append(values, user.Metadata[key])
	}
	return values
}

// claims returns those of a user, as far as the role's bounds allow.
func (r jwtRole) claims(issuer string, user alias, groups []string) body {
	claims := body{"iss": cmp.Or(issuer, ownName), "sub": ownName}
	for claim, key := range r.Mappings {
		parent, name := locateClaim(claims, claim)
		if parent[name] == nil {
			parent[name] = cmp.Or(user.Metadata[key], ownName)
		}
	}
	parent, name := claims, r.UserClaim
	if r.UserIsPointer {
		parent, name = locateClaim(claims, r.UserClaim)
	}
	parent[name] = cmp.Or(user.Name, ownName)
	for _, claim := range slices.Sorted(maps.Keys(r.Claims)) {
		parent, name := locateClaim(claims, claim)
		parent[name] = r.allowedValue(claim, parent[name])
	}
	if r.GroupsClaim != "" {
		parent, name := locateClaim(claims, r.GroupsClaim)
		bound, _ := parent[name].(string)
		parent[name] = append(groups, cmp.Or(bound, ownName))
	}
	if r.Subject != "" {
		claims["sub"] = r.Subject
	}
	if len(r.Audiences) > 0 {
		claims["aud"] = r.Audiences[:1]
	}
	return claims
}

// allowedValue returns a JSON value for a bound claim: the preferred one if the role allows it.
func (r jwtRole) allowedValue(claim string, preferred any) (allowed any) {
	values, isList := r.Claims[claim].([]any)
	if !isList {
		values = []any{r.Claims[claim]}
	}
	wanted, _ := preferred.(string)
	for _, value := range values {
		text, isText := value.(string)
		isGlob := isText && r.ClaimsType == "glob"
		switch {
		case wanted != "" && (text == wanted || isGlob && matchesGlob(text, wanted)):
			return wanted
		case isGlob:
			allowed = withoutGlobs(text)
		default:
			allowed = value
		}
	}
	return allowed
}

// locateClaim returns the object that holds a claim, which is a name or a JSON pointer. It creates missing objects.
func locateClaim(claims body, claim string) (parent body, name string) {
	pointer, isPointer := strings.CutPrefix(claim, "/")
	if !isPointer {
		return claims, claim
	}
	unescape := strings.NewReplacer("~1", "/", "~0", "~").Replace
	segments := strings.Split(pointer, "/")
	for _, segment := range segments[:len(segments)-1] {
		child, exists := claims[unescape(segment)].(body)
		if !exists {
			child = body{}
			claims[unescape(segment)] = child
		}
		claims = child
	}
	return claims, unescape(segments[len(segments)-1])
}

// externalGroups returns the names that the identity provider has for the groups of a user.
func (a *accessRecorder) externalGroups(u user) (names []string) {
	for _, id := range u.entity.GroupIDs {
		external := dataOf[struct{ Alias alias }](a.cached(get("identity/group/id/" + id))).Alias
		if external.MountAccessor == u.alias.MountAccessor {
			names = append(names, external.Name)
		}
	}
	return names
}
