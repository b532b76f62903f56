package behavior

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
)

// The limits for each secrets engine.
const maxFolders, maxSecrets, maxKeys = 20, 20, 10

// engines uses the secrets engines that need no other system, or have a stand-in for it.
func (a *accessRecorder) engines() {
	all := dataOf[mounts](a.inspect(get("sys/mounts")))
	kv := func(mount string) { a.kv(mount, all[mount].Options["version"] == "2") }
	a.recordMounts("secrets engines", "", all, map[string]func(string){
		"kv": kv, "generic": kv, "transit": a.transit, "pki": a.pki, "ssh": a.ssh, "totp": a.totp, "database": a.database,
	})
	a.identityTokens()
}

func (a *accessRecorder) kv(mount string, versioned bool) {
	listAt, readAt, write := mount, mount, body{"value": ownName}
	if versioned {
		listAt, readAt, write = mount+"metadata/", mount+"data/", body{"data": write}
	}
	for _, name := range a.sampleOf("listed kv secrets", a.kvSecrets(listAt), maxSecrets) {
		a.useObject(KV, get(readAt+name), func(s *session, read request) { observeSecret(s, read, versioned) })
	}
	a.record(probe{area: KV, run: func(s *session) {
		if got, _ := s.observeFields(put(readAt+ownName, write)); got.worked() {
			s.observe(request{method: methodList, path: listAt})
		}
	}})
}

// kvSecrets lists the secrets in maxFolders folders. It takes the oldest and the newest folder that it has seen in turn,
// so that it reaches secrets even below hundreds of folders.
func (r *recorder) kvSecrets(root string) (names []string) {
	pending, listed := []string{""}, 0
	for ; listed < maxFolders && len(pending) > 0 && !r.late(); listed++ {
		next := listed % 2 * (len(pending) - 1)
		folder := pending[next]
		pending = slices.Delete(pending, next, next+1)
		got := r.inspect(request{method: methodList, path: root + folder})
		if got.code == http.StatusInternalServerError {
			r.omitted = append(r.omitted, Omission{What: "the secrets in " + root + folder, Why: "Vault cannot list them", Blocks: true})
		}
		for _, key := range dataOf[struct{ Keys []string }](got).Keys {
			switch {
			case key == "/" || key == ownName:
			case strings.HasSuffix(key, "/"):
				pending = append(pending, folder+key)
			default:
				names = append(names, folder+key)
			}
		}
	}
	r.cover("kv folders", listed, listed+len(pending))
	return names
}

func observeSecret(s *session, read request, versioned bool) {
	if !versioned {
		got, o := s.observe(read) // the names of its fields are part of the secret
		o.requireSame(exactJSON(got.Data))
		return
	}
	got, o := s.observeFields(read)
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
func (a *accessRecorder) transit(mount string) {
	for _, name := range a.sampleOf("transit keys", a.list(mount+"keys"), maxKeys) {
		if a.late() {
			return
		}
		key := dataOf[transitKey](a.inspect(get(mount + "keys/" + name)))
		for _, version := range key.versions() {
			operation := func(endpoint string, b body) request {
				if key.Derived {
					b["context"] = transitInput
				}
				return put(mount+endpoint+"/"+name, b).about(fmt.Sprint("key version ", version))
			}
			// roundTrip passes a field of the current version's first response to the second request of both versions.
			roundTrip := func(first request, field string, second request, result string) {
				a.useObject(Transit, first, func(s *session, first request) {
					got, _ := s.observeFields(first)
					if s.recording && second.body[field] == nil {
						second.body[field] = dataOf[body](got)[field]
					}
				})
				if second.body[field] != nil {
					a.useObject(Transit, second, observeField(result))
				}
			}
			if key.Encrypts {
				encrypt := operation("encrypt", body{"plaintext": transitInput, "key_version": version})
				roundTrip(encrypt, "ciphertext", operation("decrypt", body{}), "plaintext")
			}
			if key.Signs {
				sign := operation("sign", body{"input": transitInput, "key_version": version})
				roundTrip(sign, "signature", operation("verify", body{"input": transitInput}), "valid")
			}
			a.useObject(Transit, operation("hmac", body{"input": transitInput, "key_version": version}), observeField("hmac"))
		}
	}
}

// observeField returns a function that sends a request, and requires that a field of the response does not change.
func observeField(name string) func(*session, request) {
	return func(s *session, r request) {
		got, o := s.observeFields(r)
		o.requireSame(dataOf[body](got)[name])
	}
}

// singleValue matches the parameters of a claim that an entity can lack, unlike the time or a list of its groups.
var singleValue = regexp.MustCompile(`\{\{\s*identity\.[^}]*(metadata\.[^}]+|\.name|\.id)\s*\}\}`)

// identityTokens requests a token of each role of the identity engine. Its claims can contain the time, so only their
// names are compared.
func (a *accessRecorder) identityTokens() {
	a.eachRole("identity token roles", "identity/oidc/role/", func(name string, stored response) {
		issue := get("identity/oidc/token/" + name)
		send := func(s *session, c caller) {
			got, o := s.observe(issue.from(c))
			_, rest, _ := strings.Cut(dataOf[struct{ Token string }](got).Token, ".")
			payload, _, _ := strings.Cut(rest, ".")
			claims, _ := base64.RawURLEncoding.DecodeString(payload) // a malformed token has no claims
			o.fields = slices.Sorted(maps.Keys(dataOf[body](response{Data: claims})))
		}
		// Every token needs an entity. Vault omits a value that the entity lacks, so each needs its own callers.
		templates := singleValue.FindAllString(dataOf[struct{ Template string }](stored).Template, -1)
		var uses []roleUse
		for _, template := range distinct(append(templates, "{{identity.entity.name}}")) {
			uses = append(uses, roleUse{area: IdentityTokens, path: issue.path, template: template, send: send})
		}
		a.useRole(uses)
	})
}

func (a *accessRecorder) totp(mount string) {
	for _, name := range a.sampleOf("totp keys", a.list(mount+"keys"), maxKeys) {
		a.useObject(TOTP, get(mount+"code/"+name), func(s *session, code request) { s.observeFields(code) })
	}
}

// maxObjectUses limits the requests for secrets and keys that are repeated as an entity.
const maxObjectUses = 50

// useObject records a request for a secret or a key as the administrator. objectsAsEntities may repeat it.
func (a *accessRecorder) useObject(area Area, r request, send func(*session, request)) {
	use := roleUse{area: area, path: r.path, send: func(s *session, c caller) { send(s, r.from(c)) }}
	a.useAsAdmin(use)
	a.objectUses[r.String()] = use
}

// objectsAsEntities repeats a sample of the requests for secrets and keys, each as an entity whose policies allow it.
// They have their own time limit, so that they cannot displace a role.
func (a *accessRecorder) objectsAsEntities() {
	areaOf := func(request string) string { return string(a.objectUses[request].area) }
	recorded := len(a.probes)
	for _, request := range sample(slices.Collect(maps.Keys(a.objectUses)), len(a.objectUses), areaOf) {
		if len(a.probes) == recorded+maxObjectUses || a.late() {
			return
		}
		a.useAsEntities(a.objectUses[request])
	}
}
