package behavior

import (
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"fmt"
	"net/url"
	"slices"
	"strings"

	certutil "k8s.io/client-go/util/cert"
)

type pkiRole struct {
	keySpec
	Domains         []string `json:"allowed_domains"`
	DomainsTemplate bool     `json:"allowed_domains_template"`
	URIs            []string `json:"allowed_uri_sans"`
	URIsTemplate    bool     `json:"allowed_uri_sans_template"`
	AnyName         bool     `json:"allow_any_name"`
	Bare            bool     `json:"allow_bare_domains"`
	Subdomains      bool     `json:"allow_subdomains"`
	Globs           bool     `json:"allow_glob_domains"`
	Localhost       bool     `json:"allow_localhost"`
	NotAfter        string   `json:"not_after"`
}

// nameIn returns a name that the role allows for one of its domains, or "" if it allows no name. Like Vault, it looks
// for a glob in the expanded domain.
func (p pkiRole) nameIn(domain, expanded string) string {
	switch {
	case strings.Contains(expanded, "*") && p.Globs:
		return withoutGlobs(expanded)
	case p.Subdomains && !(p.Bare && templateParameter.MatchString(domain)): // a template may be an email address
		return ownName + "." + expanded
	case p.Bare:
		return expanded
	}
	return ""
}

// allowedNames are the entries of a role from which a probe derives its names. They can contain templates.
type allowedNames struct{ domain, uri string }

// entries returns the first entry without a template that allows a name, and then each template.
func (p pkiRole) entries() []allowedNames {
	var plain, templated []allowedNames
	for _, domain := range p.Domains {
		switch isTemplate := templateParameter.MatchString(domain); {
		case isTemplate && p.DomainsTemplate && (p.Globs || p.Subdomains || p.Bare):
			templated = append(templated, allowedNames{domain: domain})
		case !isTemplate && p.nameIn(domain, domain) != "":
			plain = append(plain, allowedNames{domain: domain})
		}
	}
	if p.AnyName {
		plain = append(plain, allowedNames{})
	}
	first := cmp.Or(slices.Concat(plain, templated)...)
	for _, uri := range p.URIs {
		switch isTemplate := templateParameter.MatchString(uri); {
		case isTemplate && p.URIsTemplate:
			templated = append(templated, allowedNames{first.domain, uri})
		case !isTemplate && first.domain == "":
			plain = append(plain, allowedNames{uri: uri})
		}
	}
	return slices.Concat(plain[:min(len(plain), 1)], templated)
}

// certificateNames are the names in a request.
type certificateNames struct{ common, uri string }

// names returns the names for an entry. expand replaces its templates.
func (p pkiRole) names(entry allowedNames, expand func(string) string) certificateNames {
	names := certificateNames{uri: withoutGlobs(expand(entry.uri))}
	switch {
	case entry.domain != "":
		names.common = p.nameIn(entry.domain, expand(entry.domain))
	case p.AnyName:
		names.common = ownName + ".example.com"
	case p.Localhost:
		names.common = "localhost"
	}
	return names
}

func (a *accessRecorder) pki(mount string) {
	a.eachRole("pki roles", mount+"roles/", func(name string, stored response) {
		role := dataOf[pkiRole](stored)
		var uses []roleUse
		for _, entry := range role.entries() {
			issue := a.certificateUse(mount+"issue/"+name, role, entry, false)
			sign := a.certificateUse(mount+"sign/"+name, role, entry, true)
			issue.preferred = sign.path // Vault then generates no key
			uses = append(uses, issue, sign)
		}
		a.useRole(uses)
		if len(uses) == 0 && role.Localhost { // this can find a failure of the issuer, but it compares no role
			a.within(scope{}, func() { a.useAsAdmin(a.certificateUse(mount+"issue/"+name, role, allowedNames{}, false)) })
		}
	})
	a.within(scope{}, func() { a.signVerbatim(mount) })
}

// signVerbatim requests a CA certificate. Versions that accept the request issue a leaf certificate instead.
func (a *accessRecorder) signVerbatim(mount string) {
	isCA, _ := asn1.Marshal(struct{ IsCA bool }{true}) // a bool always encodes
	constraints := pkix.Extension{Id: asn1.ObjectIdentifier{2, 5, 29, 19}, Value: isCA}
	csr, _ := a.keys.signingRequest(keySpec{}, certificateNames{common: ownName}, constraints) // the name is valid
	sign := put(mount+"sign-verbatim", body{"csr": csr, "ttl": "5m"}).about("a CSR with CA:TRUE").showing(verbatimCA)
	a.record(probe{area: PKI, hypothetical: true, run: func(s *session) { s.observe(sign) }})
}

func (a *accessRecorder) certificateUse(path string, role pkiRole, entry allowedNames, withCSR bool) roleUse {
	reported := role.names(entry, func(template string) string { return template })
	note := "common_name " + cmp.Or(reported.common, entry.domain)
	if entry.uri != "" {
		note += ", uri_sans " + reported.uri
	}
	return roleUse{area: PKI, path: path, template: entry.domain + " " + entry.uri, send: func(s *session, c caller) {
		names := role.names(entry, c.expand)
		if entry.domain != "" && names.common == "" {
			return // the role allows no name for this entity's value
		}
		fields := body{"common_name": names.common}
		if entry.uri != "" {
			fields["uri_sans"] = names.uri
		}
		if role.NotAfter == "" {
			fields["ttl"] = "5m" // the role's TTL may outlast the CA
		}
		if withCSR {
			csr, err := a.keys.signingRequest(role.keySpec, names)
			if err != nil {
				return // no client can put these names in a request either
			}
			fields["csr"] = csr
		}
		got, o := s.observeFields(put(path, fields).about(note).from(c))
		o.details = certificateDetails(dataOf[struct{ Certificate string }](got).Certificate)
		o.requireSame(o.details != nil)
	}}
}

type keySpec struct {
	Type string `json:"key_type"`
	Bits int    `json:"key_bits"`
}

// keyring generates each kind of private key once. The keys never leave this process.
type keyring map[keySpec]crypto.Signer

func (k keyring) get(spec keySpec) (key crypto.Signer, err error) {
	if k[spec] != nil {
		return k[spec], nil
	}
	switch {
	case spec.Type == "rsa":
		key, err = rsa.GenerateKey(rand.Reader, min(max(spec.Bits, 2048), 4096)) // a larger key takes minutes
	case spec.Type == "ed25519":
		_, key, err = ed25519.GenerateKey(rand.Reader)
	case spec.Bits > 256: // the role's size is a minimum
		key, err = ecdsa.GenerateKey(elliptic.P521(), rand.Reader)
	default:
		key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	}
	if err == nil {
		k[spec] = key
	}
	return key, err
}

func (k keyring) signingRequest(spec keySpec, names certificateNames, extensions ...pkix.Extension) (string, error) {
	key, err := k.get(spec)
	if err != nil {
		return "", err
	}
	csr := &x509.CertificateRequest{Subject: pkix.Name{CommonName: names.common}, ExtraExtensions: extensions}
	if names.uri != "" {
		uri, err := url.Parse(names.uri)
		if err != nil {
			return "", err
		}
		csr.URIs = []*url.URL{uri}
	}
	der, err := x509.CreateCertificateRequest(rand.Reader, csr, key)
	return encodePEM("CERTIFICATE REQUEST", der), err
}

func encodePEM(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

// certificateDetails returns nil unless the text is a certificate.
func certificateDetails(text string) map[string]string {
	chain, err := certutil.ParseCertsPEM([]byte(text))
	if err != nil {
		return nil
	}
	c := chain[0]
	return map[string]string{
		"subject": c.Subject.String(), "issuer": c.Issuer.String(), "DNS names": fmt.Sprint(distinct(c.DNSNames)),
		"key usage": fmt.Sprint(c.KeyUsage), "extended key usage": fmt.Sprint(slices.Sorted(slices.Values(c.ExtKeyUsage))),
		"number of URIs": fmt.Sprint(len(c.URIs)), "key algorithm": c.PublicKeyAlgorithm.String(), "signature algorithm": c.SignatureAlgorithm.String(),
	}
}
