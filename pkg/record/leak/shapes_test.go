package leak

import (
	"bytes"
	"compress/gzip"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"
	"testing"
)

func TestShapes(t *testing.T) {
	raw := sha512.Sum512([]byte("a key"))
	encode := base64.StdEncoding.EncodeToString
	b64, single, inHex, digest := encode(raw[:33]), encode(raw[:32]), hex.EncodeToString(raw[:33]), hex.EncodeToString(raw[:32])
	const id = "a1B2c3D4e5F6g7H8i9J0kLmN"
	token := "hvs." + id
	text := "Unseal Key 1: " + b64 + "\n\nInitial Root Token: " + token + "\n"
	asJSON := "{\n  \"unseal_keys_b64\": [\n    \"" + b64 + "\"\n  ],\n  \"recovery_keys_b64\": [],\n  \"root_token\": \"" + token + "\"\n}"
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, _ = w.Write([]byte(text))
	_ = w.Close()
	output := []Shape{{UnsealKey, InitOutput}, {RootToken, Label}}
	unseal, recovery, root := []Shape{{UnsealKey, Label}}, []Shape{{RecoveryKey, Label}}, []Shape{{RootToken, Label}}

	scanner, err := New()
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		owner, name, value string
		want               []Shape
	}{
		"init as text":          {"x", "out", text, output},
		"init from a terminal":  {"x", "out", "\x1b[0mUnseal Key 1: " + b64 + "\x1b[0m\r\n\x1b[0mInitial Root Token: " + token + "\x1b[0m", output},
		"init as JSON":          {"x", "out", asJSON, output},
		"init in a JSON string": {"x", "out", strconv.Quote(asJSON), output},
		"init as YAML":          {"x", "out", "unseal_keys_hex:\n- " + digest + "\nroot_token: s." + id + "\n", output},
		"init, compressed":      {"x", "out", encode(packed.Bytes()), output},
		"response of sys/init":  {"x", "out", `{"keys_base64":["` + b64 + `"],"root_token":"` + token + `"}`, output},
		"auto-unseal":           {"x", "out", `{"keys_base64":[],"recovery_keys_base64":["` + b64 + `"]}`, []Shape{{RecoveryKey, InitOutput}}},
		"keys encrypted by PGP": {"x", "out", "Unseal Key 1: " + encode(bytes.Repeat(raw[:], 5)), nil},
		"bank-vaults' key":      {"x", "vault-unseal-0", inHex, unseal},
		"bank-vaults' recovery": {"x", "vault-recovery-3", inHex, recovery},
		"bank-vaults' token":    {"x", "vault-root", token, root},
		"a list of keys":        {"x", "UNSEAL_KEYS", b64 + "," + b64 + "\n", unseal},
		"a key encoded twice":   {"x", "unsealKey1", encode([]byte(b64)), unseal},
		"named by its owner":    {"ns/unseal-key", "key", single, unseal},
		"a vague name":          {"ns/vault-keys", "key1", b64, []Shape{{UnsealKey, Format}}},
		"a command":             {"x", "", "vault operator unseal -address=http://vault:8200 " + b64, unseal},
		"a variable in YAML":    {"x", "", "- name: UNSEAL_KEY_1\n  value: \"" + b64 + "\"", unseal},
		"a variable in JSON":    {"x", "", `{"name":"VAULT_ROOT_TOKEN","value":"s.` + id + `"}`, root},
		"an unnamed root token": {"x", "token", token + "\n", []Shape{{RootToken, Format}}},

		"an ordinary token":          {"x", "token", "hvs." + base64.RawURLEncoding.EncodeToString(slices.Concat([]byte{8, 1, 0x12, 0x20}, raw[:32], []byte{0x1a, 0x1e, 0x0a, 0x1c}, []byte(token))), nil},
		"placeholders":               {"x", "doc", "Unseal Key 1: " + strings.Repeat("x", 44) + "\nInitial Root Token: hvs." + strings.Repeat("X", 24), nil},
		"a script without keys":      {"x", "unseal.sh", `vault operator unseal "$(sed -n 's/^Unseal Key 1: //p' init)"`, nil},
		"a checksum":                 {"x", "checksum/unseal-keys", digest, nil},
		"a checksum in a manifest":   {"x", "", "checksum/unseal-keys: " + digest, nil},
		"an image digest":            {"x", "", "image: vault-unseal@sha256:" + digest, nil},
		"another product's recovery": {"ns/matrix", "recovery-key", single, nil},
		"an encryption key":          {"vault/backup", "key", single, nil},
		"a password":                 {"ns/mysql", "root-password", id, nil},
	} {
		if found, got := scanner.Recognize(c.owner, c.name, []byte(c.value)); !slices.Equal(got, c.want) || len(found) > 0 {
			t.Errorf("%s: got %v and %v, want %v", name, got, found, c.want)
		}
	}

	// The first buffer ends at every position in the output.
	size := (&layer{search: &search{Scanner: scanner}}).size()
	for before := size - longestShape - len(text); before <= size; before += 7 {
		if _, got := scanner.Recognize("x", "log", []byte(strings.Repeat(" ", before)+text+strings.Repeat(" ", longestShape))); len(got) != 2 || !slices.Contains(got, output[0]) || !slices.Contains(got, output[1]) {
			t.Fatalf("after %d bytes: got %v, want %v", before, got, output)
		}
	}
}
