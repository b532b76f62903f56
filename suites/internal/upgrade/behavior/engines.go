package behavior

import (
	"cmp"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// The limits for each secrets engine.
const maxFolders, maxSecrets, maxKeys, maxIssuingRoles = 20, 20, 10, 3

// engines uses the secrets engines that need no other system.
func (r *recorder) engines() {
	all := dataOf[mounts](r.inspect(get("sys/mounts")))
	kv := func(mount string) { r.kv(mount, all[mount].Options["version"] == "2") }
	others := r.recordMounts("secrets engines", all, map[string]func(string){
		"kv": kv, "generic": kv, "transit": r.transit, "pki": r.pki, "ssh": r.ssh, "totp": r.totp,
	})
	if others != "" {
		r.omit("requests to "+others, "they require another system or a plugin")
	}
}

func (r *recorder) kv(mount string, versioned bool) {
	listAt, readAt, write := mount, mount, body{"value": ownName}
	if versioned {
		listAt, readAt, write = mount+"metadata/", mount+"data/", body{"data": write}
	}
	for _, name := range r.sampleOf("listed kv secrets", r.kvSecrets(listAt), maxSecrets) {
		r.record(probe{area: KV, run: func(s *session) { observeSecret(s, readAt+name, versioned) }})
	}
	r.record(probe{area: KV, run: func(s *session) {
		if got, _ := s.observeFields(put(readAt+ownName, write)); got.worked() {
			s.observe(request{method: methodList, path: listAt})
		}
	}})
}

// kvSecrets lists the secrets in the first maxFolders folders.
func (r *recorder) kvSecrets(root string) (names []string) {
	folders := []string{""}
	for i := 0; i < min(len(folders), maxFolders) && !r.late(); i++ {
		for _, key := range r.list(root + folders[i]) {
			switch {
			case key == "/" || key == ownName:
			case strings.HasSuffix(key, "/"):
				folders = append(folders, folders[i]+key)
			default:
				names = append(names, folders[i]+key)
			}
		}
	}
	r.cover("kv folders", min(len(folders), maxFolders), len(folders))
	return names
}

func observeSecret(s *session, path string, versioned bool) {
	if !versioned {
		got, o := s.observe(get(path)) // the names of its fields are part of the secret
		o.requireSame(exactJSON(got.Data))
		return
	}
	got, o := s.observeFields(get(path))
	secret := dataOf[struct {
		Data     json.RawMessage
		Metadata struct {
			DeletionTime string `json:"deletion_time"`
		}
	}](got)
	o.requireSame(exactJSON(secret.Data))
	o.expiring = got.code == http.StatusOK && secret.Metadata.DeletionTime != ""
}

// exactJSON decodes a value without rounding its numbers.
func exactJSON(text json.RawMessage) (value any) {
	decoder := json.NewDecoder(strings.NewReader(string(text)))
	decoder.UseNumber()
	_ = decoder.Decode(&value) // a failed request has no data
	return value
}

type transitKey struct {
	Derived    bool
	Encrypts   bool  `json:"supports_encryption"`
	Signs      bool  `json:"supports_signing"`
	Latest     int   `json:"latest_version"`
	MinEncrypt int   `json:"min_encryption_version"`
	MinDecrypt int   `json:"min_decryption_version"`
	AutoRotate int64 `json:"auto_rotate_period"`
}

// versions returns the oldest usable version, and the latest unless Vault rotates the key by itself. Each copy would
// then generate a different latest version.
func (k transitKey) versions() []int {
	oldest := max(k.MinEncrypt, k.MinDecrypt, 1)
	if k.AutoRotate > 0 || k.Latest <= oldest {
		return []int{oldest}
	}
	return []int{oldest, k.Latest}
}

var transitInput = base64.StdEncoding.EncodeToString([]byte(ownName))

// transit decrypts what the current version encrypted, and verifies what it signed.
func (r *recorder) transit(mount string) {
	for _, name := range r.sampleOf("transit keys", r.list(mount+"keys"), maxKeys) {
		if r.late() {
			return
		}
		key := dataOf[transitKey](r.inspect(get(mount + "keys/" + name)))
		for _, version := range key.versions() {
			operation := func(endpoint string, b body) request {
				if key.Derived {
					b["context"] = transitInput
				}
				return put(mount+endpoint+"/"+name, b).about(fmt.Sprint("key version ", version))
			}
			// roundTrip passes a field of the current version's first response to the second request of both versions.
			roundTrip := func(first request, field string, second request, result string) {
				r.record(probe{area: Transit, run: func(s *session) {
					got, _ := s.observeFields(first)
					if s.recording {
						second.body[field] = dataOf[body](got)[field]
					}
					if second.body[field] != nil {
						got, o := s.observeFields(second)
						o.requireSame(dataOf[body](got)[result])
					}
				}})
			}
			if key.Encrypts {
				encrypt := operation("encrypt", body{"plaintext": transitInput, "key_version": version})
				roundTrip(encrypt, "ciphertext", operation("decrypt", body{}), "plaintext")
			}
			if key.Signs {
				sign := operation("sign", body{"input": transitInput, "key_version": version})
				roundTrip(sign, "signature", operation("verify", body{"input": transitInput}), "valid")
			}
			r.record(probe{area: Transit, run: func(s *session) {
				got, o := s.observeFields(operation("hmac", body{"input": transitInput, "key_version": version}))
				o.requireSame(dataOf[body](got)["hmac"])
			}})
		}
	}
}

type pkiRole struct {
	Domains    []string `json:"allowed_domains"`
	AnyName    bool     `json:"allow_any_name"`
	Bare       bool     `json:"allow_bare_domains"`
	Subdomains bool     `json:"allow_subdomains"`
	Globs      bool     `json:"allow_glob_domains"`
	NotAfter   string   `json:"not_after"`
}

// commonName returns a name that the role allows.
func (p pkiRole) commonName() string {
	for _, domain := range p.Domains {
		switch {
		case templateParameter.MatchString(domain):
		case strings.Contains(domain, "*") && p.Globs:
			return strings.ReplaceAll(domain, "*", ownName)
		case p.Subdomains:
			return ownName + "." + domain
		case p.Bare:
			return domain
		}
	}
	if p.AnyName {
		return ownName + ".example.com"
	}
	return "localhost" // allowed by default
}

func (r *recorder) pki(mount string) {
	for _, name := range r.sampleOf("pki roles", r.list(mount+"roles"), maxIssuingRoles) {
		role := dataOf[pkiRole](r.inspect(get(mount + "roles/" + name)))
		issue := body{"common_name": role.commonName()}
		if role.NotAfter == "" {
			issue["ttl"] = "5m" // the role's TTL may outlast the CA
		}
		r.record(probe{area: PKI, run: func(s *session) {
			got, o := s.observeFields(put(mount+"issue/"+name, issue).about("common_name " + role.commonName()))
			o.details = certificateDetails(dataOf[struct{ Certificate string }](got).Certificate)
			o.requireSame(o.details != nil)
		}})
	}
}

// certificateDetails returns nil unless the text is a certificate.
func certificateDetails(text string) map[string]string {
	block, _ := pem.Decode([]byte(text))
	if block == nil {
		return nil
	}
	c, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return nil
	}
	return map[string]string{
		"subject": c.Subject.String(), "issuer": c.Issuer.String(), "DNS names": fmt.Sprint(distinct(c.DNSNames)),
		"key usage": fmt.Sprint(c.KeyUsage), "extended key usage": fmt.Sprint(slices.Sorted(slices.Values(c.ExtKeyUsage))),
		"key algorithm": c.PublicKeyAlgorithm.String(), "signature algorithm": c.SignatureAlgorithm.String(),
	}
}

// sshPublicKey is an Ed25519 key without a known private key.
const sshPublicKey = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAMAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"

// ssh signs a user's key. A role for one-time passwords rejects the request, and is listed as omitted.
func (r *recorder) ssh(mount string) {
	for _, name := range r.sampleOf("ssh roles", r.list(mount+"roles"), maxIssuingRoles) {
		role := dataOf[struct {
			Default string `json:"default_user"`
			Allowed string `json:"allowed_users"`
		}](r.inspect(get(mount + "roles/" + name)))
		allowed, _, _ := strings.Cut(role.Allowed, ",")
		user := cmp.Or(role.Default, strings.ReplaceAll(allowed, "*", ownName))
		r.record(probe{area: SSH, run: func(s *session) {
			s.observeFields(put(mount+"sign/"+name, body{"public_key": sshPublicKey, "valid_principals": user}))
		}})
	}
}

func (r *recorder) totp(mount string) {
	for _, name := range r.sampleOf("totp keys", r.list(mount+"keys"), maxKeys) {
		r.record(probe{area: TOTP, run: func(s *session) { s.observeFields(get(mount + "code/" + name)) }})
	}
}
