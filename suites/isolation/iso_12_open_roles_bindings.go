package isolation

import (
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// authMethods has, for each type of auth method, the path of its roles and the evaluation of their bindings.
var authMethods = map[string]struct {
	roles string
	// accepts describes the clients of a role, or returns "" if the role is bound to specific ones. anyone means that
	// the role restricts nothing.
	accepts func(roleSettings) (clients string, anyone bool)
}{
	"kubernetes": {"role", roleSettings.serviceAccounts},
	"jwt":        {"role", roleSettings.tokenHolders},
	"oidc":       {"role", roleSettings.tokenHolders},
	"approle":    {"role", roleSettings.roleIDHolders},
	"cert":       {"certs", roleSettings.certificateHolders},
}

// openRole is a role with a wildcard binding.
type openRole struct {
	path, accepts string
	anyone        bool
	// policies include the default policy, unless the role omits it.
	policies []string
}

// roleSettings are the fields of the roles of all authMethods.
type roleSettings struct {
	Policies        []string `json:"token_policies"`
	NoDefaultPolicy bool     `json:"token_no_default_policy"`
	TokenCIDRs      []string `json:"token_bound_cidrs"`

	Accounts   []string `json:"bound_service_account_names"`
	Namespaces []string `json:"bound_service_account_namespaces"`

	RoleType   string                     `json:"role_type"`
	Subject    string                     `json:"bound_subject"`
	Claims     map[string]json.RawMessage `json:"bound_claims"`
	ClaimsType string                     `json:"bound_claims_type"`

	BindSecretID *bool    `json:"bind_secret_id"`
	SecretCIDRs  []string `json:"secret_id_bound_cidrs"`

	Certificate   string   `json:"certificate"`
	Names         []string `json:"allowed_names"`
	CommonNames   []string `json:"allowed_common_names"`
	DNSNames      []string `json:"allowed_dns_sans"`
	Emails        []string `json:"allowed_email_sans"`
	URIs          []string `json:"allowed_uri_sans"`
	Units         []string `json:"allowed_organizational_units"`
	Organizations []string `json:"allowed_organizations"`
	Extensions    []string `json:"required_extensions"`
}

// parseRole evaluates the response to reading a role. accepts is empty in the result if it has no wildcard binding.
func parseRole(at authPath, data map[string]any) (openRole, error) {
	var settings roleSettings
	encoded, err := json.Marshal(data)
	if err == nil {
		err = json.Unmarshal(encoded, &settings)
	}
	if err != nil {
		return openRole{}, fmt.Errorf("decoding the role: %w", err)
	}
	role := openRole{path: at.path}
	role.accepts, role.anyone = authMethods[at.method].accepts(settings)
	if role.accepts == "" {
		return role, nil
	}
	for _, cidrs := range [][]string{settings.SecretCIDRs, settings.TokenCIDRs} {
		if len(cidrs) > 0 && !slices.ContainsFunc(cidrs, coversAllAddresses) {
			role.accepts, role.anyone = role.accepts+" from "+enumerate(cidrs), false
			break
		}
	}
	for _, name := range settings.Policies {
		role.policies = append(role.policies, strings.ToLower(strings.TrimSpace(name)))
	}
	if !settings.NoDefaultPolicy && !slices.Contains(role.policies, "default") {
		role.policies = append(role.policies, "default")
	}
	return role, nil
}

func coversAllAddresses(cidr string) bool {
	prefix, err := netip.ParsePrefix(cidr)
	return err == nil && prefix.Bits() == 0
}

func hasGlob(pattern string) bool { return strings.Contains(pattern, "*") }

func matchesAll(pattern string) bool { return pattern != "" && strings.Trim(pattern, "*") == "" }

// serviceAccounts ignores the audience, because any pod can request a token for any audience.
func (s roleSettings) serviceAccounts() (string, bool) {
	switch {
	case slices.ContainsFunc(s.Accounts, matchesAll) && slices.ContainsFunc(s.Namespaces, matchesAll):
		return "any service account in any namespace", true
	case !slices.ContainsFunc(slices.Concat(s.Accounts, s.Namespaces), hasGlob):
		return "", false
	case len(s.Namespaces) == 0:
		return "the service accounts " + enumerate(s.Accounts) + " in the namespaces that its selector matches", false
	}
	return "the service accounts " + enumerate(s.Accounts) + " in the namespaces " + enumerate(s.Namespaces), false
}

func (s roleSettings) tokenHolders() (string, bool) {
	if s.Subject != "" {
		return "", false
	}
	var globbed []string
	for claim, raw := range s.Claims {
		var values []string
		if one := ""; json.Unmarshal(raw, &one) == nil {
			values = []string{one}
		} else if json.Unmarshal(raw, &values) != nil {
			return "", false // a number or a boolean
		}
		if s.ClaimsType != "glob" || !slices.ContainsFunc(values, hasGlob) {
			return "", false
		}
		if !slices.ContainsFunc(values, matchesAll) {
			globbed = append(globbed, claim)
		}
	}
	slices.Sort(globbed)
	switch {
	case len(globbed) > 0:
		return "any JWT that matches the wildcard in bound claim " + enumerate(globbed), false
	case s.RoleType == "oidc": // the provider may admit only selected users to the client
		return "any user whom the OIDC provider admits (no bound claims)", false
	}
	return "any JWT of the issuer (no bound subject or claims)", true
}

func (s roleSettings) roleIDHolders() (string, bool) {
	if s.BindSecretID == nil || *s.BindSecretID {
		return "", false
	}
	return "any client with its role ID (bind_secret_id=false)", true
}

// certificateHolders does not count a CA without constraints as open to anyone, because the CA may exist only for
// this role.
func (s roleSettings) certificateHolders() (string, bool) {
	block, _ := pem.Decode([]byte(s.Certificate))
	if block == nil || len(s.Extensions) > 0 {
		return "", false
	}
	if certificate, err := x509.ParseCertificate(block.Bytes); err != nil || !certificate.IsCA {
		return "", false // only that certificate can log in
	}
	var globs []string
	wildcard := false
	for _, allowed := range [][]string{s.Names, s.CommonNames, s.DNSNames, s.Emails, s.URIs, s.Units, s.Organizations} {
		switch {
		case len(allowed) == 0:
		case slices.ContainsFunc(allowed, matchesAll):
			wildcard = true
		case slices.ContainsFunc(allowed, hasGlob):
			globs = append(globs, allowed...)
		default:
			return "", false
		}
	}
	switch {
	case len(globs) > 0:
		return "any certificate of its CA that matches " + enumerate(globs), false
	case wildcard:
		return "any certificate of its CA (it allows the name *)", true
	}
	return "any certificate of its CA (no allowed names)", false
}
