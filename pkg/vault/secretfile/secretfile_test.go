package secretfile

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

const sampleToken = "hvs.CAESIJ0123456789abcdefghijklmnop"

const defaulted = "Defaulted container \"vault\" out of: vault, unsealer\n"

var (
	rawKey1, rawKey2 = bytes.Repeat([]byte{0xe2}, 33), bytes.Repeat([]byte{0x17}, 33)
	key1, key2       = base64.StdEncoding.EncodeToString(rawKey1), base64.StdEncoding.EncodeToString(rawKey2)
	hex1, hex2       = hex.EncodeToString(rawKey1), hex.EncodeToString(rawKey2)

	initText = "Unseal Key 1: " + key1 + "\nUnseal Key 2: " + key2 + "\n\nInitial Root Token: " + sampleToken + "\n\nVault initialized with 2 key shares and a key threshold of 2.\n"
	initJSON = fmt.Sprintf(`{"unseal_keys_b64":[%q,%q],"unseal_keys_hex":[%q,%q],"recovery_keys_b64":[],"root_token":%q}`, key1, key2, hex1, hex2, sampleToken)
	initYAML = fmt.Sprintf("root_token: %s\nunseal_keys_b64:\n- %s\n- %s\nunseal_keys_hex:\n- %s\n- %s\nunseal_shares: 2\n", sampleToken, key1, key2, hex1, hex2)
	// initTerminal is initText as kubectl exec -t prints it.
	initTerminal = "\x1b[0m" + strings.ReplaceAll(initText, "\n", "\x1b[0m\r\n\x1b[0m")
)

// leaks reports whether a message contains one of the sample secrets.
func leaks(message string) bool {
	return slices.ContainsFunc([]string{sampleToken, key1, key2, hex1, hex2}, func(secret string) bool { return strings.Contains(message, secret[:20]) })
}

func TestTokenFileFormats(t *testing.T) {
	for _, content := range []string{
		sampleToken, "\ufeff" + sampleToken + "\r\n", `"` + sampleToken + `"`, "# admin of prod\n" + sampleToken, "export VAULT_TOKEN='" + sampleToken + "'\n",
		base64.StdEncoding.EncodeToString([]byte(sampleToken + "\n")), initText, initJSON, initYAML, initTerminal,
		defaulted + initJSON, defaulted + sampleToken,
		"```json\n" + initJSON + "\n```\n", "// prod\n" + initJSON, "root_token: " + sampleToken + "  # prod\n", sampleToken + " # prod",
		"Key                  Value\n---                  -----\ntoken                " + sampleToken + "\ntoken_accessor       abc\ntoken_policies       [\"root\"]\n",
		"{\n  \"data\": null,\n  \"auth\": {\"client_token\": \"" + sampleToken + "\", \"accessor\": \"abc\"}\n}\n",
	} {
		if got, err := ParseToken([]byte(content)); err != nil || string(got) != sampleToken {
			t.Errorf("%q: got %q (%v)", content, got, err)
		}
	}
	if got, err := ParseToken([]byte("root\n")); err != nil || string(got) != "root" {
		t.Errorf("a custom token ID: got %q (%v)", got, err)
	}
}

func TestReadToken(t *testing.T) {
	for content, want := range map[string]string{
		initText:                            "",
		" \n":                               "is empty",
		"null\n":                            "which jq prints for a missing field",
		"my token is " + sampleToken:        "has text other than a token on line 1",
		sampleToken + "\n" + key1:           "different values on lines 1 and 2",
		"\n" + initJSON[:len(initJSON)-2]:   "has invalid JSON on line 2",
		`{"token":"` + sampleToken + `"}`:   "without root_token or auth.client_token",
		`{"root_token":["` + key1 + `"]}`:   "not the output of the Vault CLI",
		sampleToken[:30] + "…" + "abcdefgh": "characters that are not ASCII",
	} {
		_, err := ReadToken("--token-file", testutil.WriteFile(t, filepath.Join(t.TempDir(), "token"), content))
		testutil.WantError(t, fmt.Sprintf("%q", content), err, want)
		if err != nil && leaks(err.Error()) {
			t.Errorf("%q: the error contains a secret: %v", content, err)
		}
	}
	if _, err := ReadToken("--token-file", sampleToken); err == nil || leaks(err.Error()) {
		t.Errorf("a token in place of a path: %v, want an error without it", err)
	}
}

func TestKeyFileFormats(t *testing.T) {
	both := key1 + " " + key2
	for content, c := range map[string]struct{ keys, warning string }{
		initText: {both, ""}, initJSON: {both, ""}, initYAML: {both, ""}, initTerminal: {both, ""}, both: {both, ""},
		"```json\n" + initJSON + "\n```\n":                                                              {both, ""},
		"//" + key1[2:]:                                                                                 {"//" + key1[2:], ""},
		strings.ReplaceAll(initText, "Unseal", "Recovery"):                                              {both, ""},
		fmt.Sprintf(`{"recovery_keys_b64":[%q,%q]}`, key1, key2):                                        {both, ""},
		fmt.Sprintf(`{"keys":[%q],"keys_base64":[%q]}`, hex1, key1):                                     {hex1, ""},
		fmt.Sprintf(`{"unseal_keys_hex":[%q]}`, hex1):                                                   {hex1, ""},
		fmt.Sprintf(`{"keys":[%q]}`, hex1):                                                              {hex1, ""},
		fmt.Sprintf("[\n %q,\n %q\n]", key1, key2):                                                      {both, ""},
		"\ufeff# prod\r\n" + hex1 + " # jane\r\n\r\n\"" + key2 + "\"\n":                                 {hex1 + " " + key2, ""},
		"Unseal Key 1: " + key1 + " # Ann\nUnseal Key 2: " + key2 + " (Bo)":                             {both, ""},
		"UNSEAL_KEY_1=" + key1 + "\nexport VAULT_UNSEAL_KEY2='" + key2 + "'\nROOT_TOKEN=" + sampleToken: {both, ""},
		"Ann;" + key1 + "\n| Bo | " + key2 + " |":                                                       {both, ""},
		defaulted + initJSON:                                                                            {both, ""},
		"$ vault operator init -format=json\n" + initJSON:                                               {both, ""},
		initText + hex1[:32]:                                                                            {both, "line 7: ignoring text that is not an unseal key"},
		"sha256: " + strings.Repeat("ab", 32) + "\n" + initText:                                         {both, "line 1: ignoring 64 hex digits"},
		hex1[:64]:                                       {hex1[:64], ""},
		"Unseal Key 1: " + key1[:40]:                    {"", "line 1: ignoring text that is not an unseal key in hex or base64: it has 40 characters"},
		hex1[:44]:                                       {"", "line 1: ignoring text that is not an unseal key"},
		fmt.Sprintf("[%q]", key1[:40]):                  {"", "key 1: ignoring text that is not an unseal key"},
		key1 + "\nnot a key\n" + key2:                   {both, "line 2: ignoring text that is not an unseal key in hex or base64"},
		key1 + "\n" + key2[:43]:                         {key1, "line 2: ignoring text that is not an unseal key"},
		key1 + "\n" + hex1:                              {key1, "line 2: ignoring a duplicate of line 1"},
		"Unseal Key 1: " + strings.Repeat(key1, 8):      {"", "line 1: ignoring a key that appears to be encrypted"},
		base64.StdEncoding.EncodeToString([]byte(key1)): {key1, ""},
	} {
		keys, ignored, err := ParseKeys([]byte(content))
		if got := string(bytes.Join(keys, []byte(" "))); got != c.keys || (err == nil) != (c.keys != "") {
			t.Errorf("%q: got %q (%v), want %q", content, got, err, c.keys)
		}
		all := strings.Join(ignored, "\n")
		if (all == "") != (c.warning == "") || !strings.HasPrefix(all, c.warning) || len(ignored) > 1 {
			t.Errorf("%q: warnings %q, want %q", content, ignored, c.warning)
		}
		if leaks(all) {
			t.Errorf("%q: the warnings contain a secret: %q", content, ignored)
		}
	}
}

func TestReadKeys(t *testing.T) {
	keys, err := ReadKeys("--keys-file", testutil.WriteFile(t, filepath.Join(t.TempDir(), "keys"), hex1+"\n"+key2))
	testutil.Must(t, err)
	if got := string(bytes.Join(keys, []byte(" "))); got != key1+" "+key2 {
		t.Errorf("got %q, want both keys in base64", got)
	}
	_, err = ReadKeys("--keys-file", key1)
	if err == nil || leaks(err.Error()) {
		t.Errorf("a key in place of a path: %v, want an error without it", err)
	}
}
