package leak

import (
	"bytes"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// logOf puts a value into a template, and adds the kubelet's timestamps.
func logOf(template, value string) (log []byte) {
	for line := range strings.Lines(strings.ReplaceAll(template, "@", value)) {
		log = append(log, "2026-01-02T03:04:05.123456789Z "+line...)
	}
	return log
}

func shapesIn(log []byte, handlesKeys bool) []Shape {
	lines := Lines{HandlesKeys: handlesKeys}
	for line := range bytes.Lines(log) {
		lines.Add(line)
	}
	return lines.Shapes
}

// keyForms returns a key share and a single key, each in base64 and hex.
func keyForms(seed int) []string {
	raw := sha512.Sum512(fmt.Append(nil, seed))
	encode := base64.StdEncoding.EncodeToString
	return []string{encode(raw[:33]), hex.EncodeToString(raw[:33]), encode(raw[:32]), hex.EncodeToString(raw[:32])}
}

func TestKeysInLinesAreFoundAndRedacted(t *testing.T) {
	for _, template := range []string{
		"Unseal Key 1: @", "Unseal Key: \x1b[1;32m@\x1b[0m", `{"unseal_keys_b64":["@","@"]}`,
		"{\n  \"unseal_keys_hex\": [\n    \"@\",\n    \"@\"\n  ]", "unseal_keys_b64:\n- @\n- @", `{"msg":"unseal keys:\n@\n@"}`,
		"+ vault operator unseal @", "+ bao operator unseal -address https://vault-0:8200 -tls-skip-verify '@'",
		`+ curl -X PUT -d '{"key":"@"}' https://vault:8200/v1/sys/unseal`, `+ curl https://vault/v1/sys/unseal --data "{\"key\": \"@\"}"`,
		"HOME=/root\nVAULT_UNSEAL_KEY_1=@", `declare -x VAULT_KEY="@"`, "unsealing with key @", "unsealing vault-0 with @.",
		`{"msg":"unsealing","key":"@"}`, "the unseal key is @", "UNSEAL_TOKEN=@", "submitting key share 2 of 3: @",
	} {
		for seed := range 20 {
			for _, key := range keyForms(seed) {
				log := logOf(template, key)
				if got := shapesIn(log, false); !slices.Equal(got, []Shape{{UnsealKey, Label}}) {
					t.Fatalf("%s: got %v", log, got)
				}
				if got := RedactKeys(log); !bytes.Equal(got, logOf(template, "(redacted)")) {
					t.Fatalf("redacted to %s", got)
				}
			}
		}
	}
}

func TestOtherValuesInLinesAreNotKeys(t *testing.T) {
	forms := keyForms(0)
	for template, values := range map[string][]string{
		"pulled vault-unsealer sha256:@":                                     forms,
		"unseal progress 1/3, nonce=@":                                       forms,
		`{"path":"sys/unseal","key":"hmac-sha256:@"}`:                        forms,
		"unseal key fingerprint: @":                                          forms,
		"unsealer public key: @":                                             forms,
		`{"msg":"unsealed","traceId":"@"}`:                                   forms,
		"unseal key encrypted as vault:v1:@":                                 forms,
		"unsealer runs in containerd://@":                                    forms,
		`{"request":{"data":{"keys":["@"]}},"type":"response"}`:              forms,
		"SHA-256 of the unseal key: @":                                       forms[2:],
		"checksum/unseal-keys: @":                                            forms[2:],
		"vault is unsealed\n@  /keys/file":                                   forms[3:],
		"-----BEGIN CERTIFICATE-----\n" + (forms[0] + forms[0])[:64] + "\n@": {forms[0], forms[2]},
		"reading the unseal key @":                                           {"/var/run/secrets/vault/production/keys/first", "WaitingForTheUnsealKeyFromTheExternalService", strings.Repeat("x", 44)},
	} {
		for _, value := range values {
			if got := shapesIn(logOf(template, value), true); len(got) > 0 {
				t.Errorf("%s: got %v", logOf(template, value), got)
			}
		}
	}
	if log := logOf("image sha256:@, sandbox @", forms[3]); !bytes.Equal(RedactKeys(log), log) {
		t.Errorf("digests were redacted: %s", RedactKeys(log))
	}
}

func TestEvidenceDependsOnTheAuthor(t *testing.T) {
	share := keyForms(0)[0]
	for template, want := range map[string][2]Shape{ // in another log, and in Vault's
		"@":                {{UnsealKey, Format}, {UnsealKey, Label}},
		"+ KEY=@":          {{UnsealKey, Format}, {UnsealKey, Label}},
		"received @":       {{UnsealKey, Format}, {UnsealKey, Format}},
		"recovery key 1 @": {{RecoveryKey, Label}, {RecoveryKey, Label}},
		"the root token is s.a1B2c3D4e5F6g7H8i9J0kLmN":                      {{RootToken, Label}, {RootToken, Label}},
		base64.StdEncoding.EncodeToString([]byte("Unseal Key 1: " + share)): {{UnsealKey, InitOutput}, {UnsealKey, InitOutput}},
	} {
		log := logOf(template, share)
		if got := append(shapesIn(log, false), shapesIn(log, true)...); !slices.Equal(got, want[:]) {
			t.Errorf("%s: got %v, want %v", template, got, want)
		}
	}
}
