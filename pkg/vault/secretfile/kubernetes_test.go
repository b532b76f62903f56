package secretfile

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func inBase64(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }

func TestKeysInSecretsAndJSON(t *testing.T) {
	checksum, password := strings.Repeat("ab", 32), strings.Repeat("pas-", 8)
	certificate := "-----BEGIN CERTIFICATE-----\n" + inBase64(strings.Repeat("\xfe", 33)) + "\n-----END CERTIFICATE-----\n"
	asYAML := func(entries ...string) string {
		text := "apiVersion: v1\ndata:\n"
		for i := 0; i < len(entries); i += 2 {
			text += "  " + entries[i] + ": " + inBase64(entries[i+1]) + "\n"
		}
		return text + "kind: Secret\nmetadata:\n  annotations:\n    checksum: " + checksum + "\n  name: vault-keys\ntype: Opaque\n"
	}
	asItem := func(secret string) string {
		return "- " + strings.ReplaceAll(strings.TrimSpace(secret), "\n", "\n  ") + "\n"
	}
	data := fmt.Sprintf(`{"ann":%q,"bo":%q,"root":%q}`, inBase64(key1), inBase64(key2+"\n"), inBase64(sampleToken))
	asJSON := fmt.Sprintf("{\n  \"data\": %s,\n  \"kind\": \"Secret\",\n  \"metadata\": {\n    \"annotations\": {\"sum\": %q}\n  }\n}\n", data, checksum)
	rekey := "Key 1: " + key2 + "\n\nOperation nonce: 7f0c0a2e-1d4e\n\nVault unseal keys rekeyed with 1 key shares.\n"
	for name, content := range map[string]string{
		"bank-vaults":       asYAML("vault-root", sampleToken, "vault-test", "vault-test", "vault-unseal-0", hex1, "vault-unseal-1", hex2),
		"numbered":          asYAML("key1", key1, "key2", key2+"\n"),
		"binary":            asYAML("a", string(rawKey1), "b", string(rawKey2)),
		"other entries":     asYAML("ca.crt", certificate, "a", key1, "password", password, "b", key2),
		"init.json":         asYAML("init.json", initJSON),
		"init.txt":          asYAML("init.txt", initTerminal),
		"stringData":        "kind: Secret\nstringData:\n  a: " + key1 + "\n  b: \"" + hex2 + "\"\n",
		"a List":            "apiVersion: v1\nitems:\n" + asItem(asYAML("a", key1)) + asItem(asYAML("a", key2)) + "kind: List\n",
		"two documents":     asYAML("a", key1) + "---\n" + asYAML("a", key2),
		"JSON":              asJSON,
		"JSON in a session": "$ kubectl get secret vault-keys -o json\n" + asJSON,
		"a List in JSON":    `{"kind":"List","items":[` + asJSON + `]}`,
		"jsonpath":          data,
		"several jsonpaths": fmt.Sprintf(`{"a":%q} {"a":%q}`, inBase64(key1), inBase64(key2)),
		"one entry":         inBase64(initJSON),
		"decoded":           fmt.Sprintf(`{"key1": %q, "key2": %q, "threshold": 2}`, key1, key2),
		"nested":            fmt.Sprintf(`{"keys": {"ann": %q, "bo": [%q]}}`, key1, hex2),
		"a rekey appended":  fmt.Sprintf("{\n  \"unseal_keys_b64\": [%q]\n}\n", key1) + rekey,
	} {
		keys, ignored, err := ParseKeys([]byte(content))
		var got []byte
		for _, key := range keys {
			got = append(got, DecodeKey(string(key))...)
		}
		if err != nil || len(ignored) > 0 || string(got) != string(rawKey1)+string(rawKey2) {
			t.Errorf("%s: got %q with the warnings %q (%v), want both keys", name, keys, ignored, err)
		}
	}

	_, ignored, err := ParseKeys(fmt.Appendf(nil, `{"a":%q,%q:%q}`, inBase64(key1), key1, inBase64(key1[:40])))
	if err != nil || len(ignored) != 1 || leaks(ignored[0]) {
		t.Errorf("a truncated key: got %q (%v), want one warning without a key", ignored, err)
	}
	_, _, err = ParseKeys([]byte("\n" + initJSON[:60]))
	testutil.WantError(t, "truncated JSON", err, "invalid JSON on line 2")
}

// An unsealer cannot submit a key that is encoded twice, and its settings are no keys.
func TestOnlyKeysAsVaultPrintsThemAreCounted(t *testing.T) {
	for text, want := range map[string]int{initJSON: 2, initText: 2, inBase64(key1): 0, fmt.Sprintf(`{"sha256":%q}`, hex1[:64]): 0} {
		if got := CountKeys([]byte(text)).Total(); got != want {
			t.Errorf("%q: got %d keys, want %d", text, got, want)
		}
	}
}

func TestKeysInADirectory(t *testing.T) {
	mounted, plain := t.TempDir(), t.TempDir()
	testutil.Must(t, os.Mkdir(filepath.Join(mounted, "..2027_01_08"), 0o700))
	testutil.Must(t, os.Mkdir(filepath.Join(mounted, "..2027_01_09"), 0o700))
	testutil.WriteFile(t, filepath.Join(mounted, "..2027_01_08", "a"), inBase64(strings.Repeat("\x01", 33)))
	testutil.Must(t, os.Symlink("..2027_01_09", filepath.Join(mounted, "..data")))
	for name, content := range map[string]string{"a": hex1, "b": key2 + "\n", "root-token": sampleToken, "empty": ""} {
		testutil.WriteFile(t, filepath.Join(plain, name), content)
		testutil.WriteFile(t, filepath.Join(mounted, "..2027_01_09", name), content)
		testutil.Must(t, os.Symlink("..data/"+name, filepath.Join(mounted, name)))
	}
	for _, dir := range []string{mounted, plain} {
		keys, err := ReadKeys("--keys-file", dir)
		if got := string(bytes.Join(keys, []byte(" "))); err != nil || got != key1+" "+key2 {
			t.Errorf("got %q (%v), want both keys", got, err)
		}
	}
	_, err := ReadKeys("--keys-file", t.TempDir())
	testutil.WantError(t, "an empty directory", err, "contains no unseal key")
	testutil.WriteFile(t, filepath.Join(plain, "large"), strings.Repeat("a", 1<<20))
	_, err = ReadKeys("--keys-file", plain)
	testutil.WantError(t, "a large directory", err, "exceed 1 MiB")
}

func TestTheIVOfSOPSIsNoKey(t *testing.T) {
	iv := base64.StdEncoding.EncodeToString(make([]byte, wholeKey))
	_, _, err := ParseKeys([]byte("key0: ENC[AES256_GCM,data:AAAA,iv:" + iv + ",tag:AAAA,type:str]"))
	testutil.WantError(t, "SOPS", err, "sops -d")
}

func TestMoreKeysThanVaultIssuesAreRefused(t *testing.T) {
	for count, want := range map[int]string{maxKeys: "", maxKeys + 1: "contains 256 keys, but the limit is 255", 20_000: "20000 keys"} {
		var content []byte
		for key := make([]byte, keyShare); count > 0; count-- {
			_, _ = rand.Read(key) // it never fails
			content = append(base64.StdEncoding.AppendEncode(content, key), '\n')
		}
		_, _, err := ParseKeys(content)
		testutil.WantError(t, want, err, want)
	}
}
