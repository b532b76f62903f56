package target

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/vault/api"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

const sampleToken = "hvs.CAESIJ0123456789abcdefghijklmnop"

var (
	rawKey1, rawKey2 = bytes.Repeat([]byte{0xe2}, 33), bytes.Repeat([]byte{0x17}, 33)
	key1, key2       = base64.StdEncoding.EncodeToString(rawKey1), base64.StdEncoding.EncodeToString(rawKey2)

	initText = "Unseal Key 1: " + key1 + "\nUnseal Key 2: " + key2 + "\n\nInitial Root Token: " + sampleToken + "\n\nVault initialized with 2 key shares and a key threshold of 2.\n"
)

// leaks reports whether a message contains one of the sample secrets.
func leaks(message string) bool {
	return slices.ContainsFunc([]string{sampleToken, key1, key2}, func(secret string) bool { return strings.Contains(message, secret[:20]) })
}

func TestCredentialsInTheHomeDirectory(t *testing.T) {
	path := writeFile(t, initText)
	t.Setenv("HOME", filepath.Dir(path))
	name := "~/" + filepath.Base(path)
	var vault Target
	if err := vault.readCredentials(File{dir: t.TempDir(), TokenFile: name, SharesFile: name}); err != nil || string(vault.admin) != sampleToken || len(vault.fileKeys) != 2 {
		t.Errorf("a token of %d bytes and %d keys (%v)", len(vault.admin), len(vault.fileKeys), err)
	}
}

// The files are read before the cluster is contacted, so the empty configuration is never used.
func TestASecretInPlaceOfAPathIsNotRepeated(t *testing.T) {
	for field, secret := range map[string]string{"tokenFile": sampleToken, "sharesFile": key1} {
		_, err := Find(t.Context(), &rest.Config{Host: "https://127.0.0.1:1"}, Options{File: writeFile(t, field+": "+secret)})
		if err == nil || !strings.Contains(err.Error(), "cannot read "+field) || leaks(err.Error()) {
			t.Errorf("%s: %v, want an error without the value", field, err)
		}
	}
}

func TestCheckFilesDoesNotRepeatASecret(t *testing.T) {
	const customToken = "1b2c3d4e-aaaa-bbbb-cccc-0123456789ab"
	for text, field := range map[string]string{
		"tokenFile: " + sampleToken: "tokenFile", "tokenFile: " + customToken: "tokenFile", "sharesFile: " + key1 + " " + key2: "sharesFile",
		"tls: {caFile: " + key1 + "}": "tls.caFile", "custody: {project: p, caFile: " + key1 + "}": "custody.caFile",
	} {
		err := Options{File: writeFile(t, text)}.CheckFiles()
		testutil.WantError(t, field, err, field)
		if err != nil && (leaks(err.Error()) || strings.Contains(err.Error(), customToken)) {
			t.Errorf("%s: %v, want an error without the value", field, err)
		}
	}
}

// The files are read before the cluster is contacted, so the configuration is never used.
func TestUnusableFilesAreRefused(t *testing.T) {
	for _, c := range []struct{ field, content, want string }{
		{"tokenFile", "\n", "is empty"},
		{"tokenFile", "null\n", `contains "null"`},
		{"sharesFile", "\n", "is empty"},
		{"sharesFile", "ask jane\n", "unseal key"},
	} {
		opts := Options{File: writeFile(t, c.field+": "+writeFile(t, c.content))}
		_, err := Find(t.Context(), &rest.Config{Host: "https://127.0.0.1:1"}, opts)
		for _, err := range []error{err, opts.CheckFiles()} {
			testutil.WantError(t, c.content, err, c.field)
			testutil.WantError(t, c.content, err, c.want)
		}
	}
}

func TestVerifyToken(t *testing.T) {
	for token, rejected := range map[string]bool{sampleToken: false, "expired": true} {
		file := File{TokenFile: writeFile(t, token)}
		vault := helmRaft().find(t, file)
		if err := vault.readCredentials(file); err != nil {
			t.Fatal(err)
		}
		vault.verifyToken(t.Context())
		if got := vault.Found()[adminToken]; strings.Contains(got, "is rejected by Vault") != rejected {
			t.Errorf("%s: found %q", token, got)
		}
	}
}

// serveLookup answers auth/token/lookup-self. Only sampleToken is valid.
func serveLookup(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("X-Vault-Token") != sampleToken {
		w.WriteHeader(http.StatusForbidden)
	}
	_, _ = fmt.Fprint(w, "{}")
}

func TestInvalidClientVariablesDoNotHideAHealthyPod(t *testing.T) {
	vault := helmRaft().find(t, File{})
	t.Setenv(api.EnvVaultCACert, filepath.Join(t.TempDir(), "gone.pem"))
	t.Setenv(api.EnvVaultSkipVerify, "perhaps")
	t.Setenv(api.EnvVaultMaxRetries, "3")
	states, err := vault.State(t.Context())
	if err != nil || len(states) == 0 || slices.ContainsFunc(states, func(s PodState) bool { return !s.Unsealed() }) {
		t.Errorf("states %+v (%v), want all pods unsealed", states, err)
	}
	if got := os.Getenv(api.EnvVaultMaxRetries); got != "3" {
		t.Errorf("the valid %s is now %q", api.EnvVaultMaxRetries, got)
	}
}

func TestKeysFileReplacesSharesFileAndMayBeAPipe(t *testing.T) {
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	_, err = writer.WriteString(initText)
	if err = errors.Join(err, writer.Close()); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{writeFile(t, initText), fmt.Sprint("/dev/fd/", reader.Fd())} {
		opts := Options{File: writeFile(t, "sharesFile: missing"), KeysFile: path}
		checked := opts.CheckFiles()
		file, err := opts.file()
		var vault Target
		if err := errors.Join(checked, err, vault.readCredentials(file)); err != nil || vault.FileKeys() != 2 {
			t.Errorf("%s: %d keys (%v), want 2", path, vault.FileKeys(), err)
		}
	}
	if err := (Options{KeysFile: key1}).CheckFiles(); err == nil || leaks(err.Error()) {
		t.Errorf("a key in place of the path: %v, want an error without the key", err)
	}
}
