package cli

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/run/evidence"
)

// keyPair generates a key pair and returns the paths of its PEM files.
func keyPair(t *testing.T) (private, public string) {
	t.Helper()
	open, secret, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	write := func(name, kind string, raw []byte, err error) string {
		path := filepath.Join(t.TempDir(), name)
		if err == nil {
			err = os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: raw}), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		return path
	}
	raw, err := x509.MarshalPKCS8PrivateKey(secret)
	private = write("key.pem", "PRIVATE KEY", raw, err)
	raw, err = x509.MarshalPKIXPublicKey(open)
	return private, write("public.pem", "PUBLIC KEY", raw, err)
}

func TestVerify(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	private, public := keyPair(t)
	signer, err := evidence.PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	digest := "sha256:" + strings.Repeat("ab", 32)
	proof := func(status report.Status) string {
		r := &report.Report{
			Ended: time.Now().Add(-2 * time.Hour), Profile: "upgrade check from 1.21.1 to 2.0.4", Target: report.Target{Images: map[string]string{"hashicorp/vault:2.0.4": digest}},
			Checks: []report.Check{{ID: "raft-mlock", Level: report.Must, Status: status}},
		}
		report.Judge(r, nil)
		path := filepath.Join(t.TempDir(), "evidence.json")
		if err := evidence.Write(t.Context(), path, signer, r); err != nil {
			t.Fatal(err)
		}
		return path
	}
	good, bad := proof(report.Passed), proof(report.Skipped)
	_, other := keyPair(t)
	for name, c := range map[string]struct {
		args []string
		code int
		want string // in the error
	}{
		"good":               {[]string{good, "--key", public}, 0, ""},
		"flags first":        {[]string{"--key", public, good}, 0, ""},
		"of this image":      {[]string{good, "--key", public, "--digest", digest}, 0, ""},
		"of another image":   {[]string{good, "--key", public, "--digest", "sha256:00"}, 1, "does not cover image sha256:00"},
		"of no image":        {[]string{good, "--key", public, "--digest", ""}, 2, "--digest is empty"},
		"of a blank image":   {[]string{good, "--key", public, "--digest", " "}, 2, "--digest is empty"},
		"all conditions met": {[]string{good, "--key", public, "--profile", "upgrade check", "--from", "1.21.1", "--to", "2.0.4", "--max-age", "24h"}, 0, ""},
		"of another profile": {[]string{good, "--key", public, "--profile", "certify"}, 1, "is for profile upgrade check, but certify is required"},
		"to another version": {[]string{"--to", "2.1.0", good, "--key", public}, 1, "for an upgrade to 2.0.4, not to 2.1.0"},
		"too old":            {[]string{good, "--key", public, "--max-age", "1h"}, 1, "old, but the maximum age is 1h0m0s"},
		"no age":             {[]string{good, "--key", public, "--max-age", "a day"}, 2, "must be a positive duration such as 90s, 30m or 24h"},
		"of no profile":      {[]string{good, "--key", public, "--profile", ""}, 2, "--profile is empty"},
		"to an image":        {[]string{good, "--key", public, "--to", "hashicorp/vault:2.0.4"}, 2, "must be a version such as 2.0.4"},
		"nothing certified":  {[]string{bad, "--key", public}, 1, "does not certify Vault"},
		"signed by another":  {[]string{good, "--key", other}, 1, "signed with a different key"},
		"no key":             {[]string{good}, 2, "--key is required"},
		"no file":            {nil, 2, "exactly one evidence file, got 0"},
		"two files":          {[]string{good, bad, "--key", public}, 2, "exactly one evidence file, got 2"},
		"a private key":      {[]string{good, "--key", private}, 2, "only the signer should have"},
	} {
		var out bytes.Buffer
		err := Run(t.Context(), append([]string{"verify", "--profile", "upgrade check"}, c.args...), &out, io.Discard)
		if ExitCode(err) != c.code || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: exit code %d (%v), want %d with %q", name, ExitCode(err), err, c.code, c.want)
		}
		if c.code == 0 && !strings.Contains(out.String(), "upgrade check from 1.21.1 to 2.0.4") {
			t.Errorf("%s: the output does not show what was certified:\n%s", name, &out)
		}
	}
}

func TestVerifyRefusesARunWithoutFaults(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	g := NewWithT(t)
	private, public := keyPair(t)
	signer, err := evidence.PrivateKey(private)
	g.Expect(err).NotTo(HaveOccurred())
	verify := func(profile string, flags ...string) error {
		r := &report.Report{
			Profile: profile, Target: report.Target{Images: map[string]string{"vault": "sha256:" + strings.Repeat("ab", 32)}},
			Checks:   []report.Check{{ID: "ACT-01", Level: report.Must, Status: report.Passed}},
			Promises: []report.Promise{{Name: report.Writes, Status: report.NotVerified}},
		}
		report.Judge(r, nil)
		path := filepath.Join(t.TempDir(), "evidence.json")
		g.Expect(evidence.Write(t.Context(), path, signer, r)).To(Succeed())
		return Run(t.Context(), append([]string{"verify", path, "--key", public}, flags...), io.Discard, io.Discard)
	}
	err = verify("smoke")
	g.Expect(err).To(MatchError(ContainSubstring("--profile is required")))
	g.Expect(ExitCode(err)).To(Equal(exitUsage))
	for _, profile := range []string{"smoke", "upgrade check from 1.21.1 to 2.0.4", "upgrade rehearse from 1.21.1 to 2.0.4"} {
		g.Expect(verify(profile, "--to", "2.0.4")).To(MatchError(ContainSubstring("but upgrade gate is required")))
	}
	g.Expect(verify("upgrade gate from 2.0.4 to 2.0.4", "--to", "2.0.4")).To(Succeed())
	g.Expect(verify("failover", "--profile", "failover")).To(MatchError(ContainSubstring("injected none of the faults")))
	for _, profile := range []string{"smoke", "audit", "mine"} {
		g.Expect(verify(profile, "--profile", profile)).To(Succeed(), profile)
	}
}

// A command without a result must overwrite an earlier JUnit file.
func TestJUnitRecordsAMissingResult(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	junit := filepath.Join(t.TempDir(), "junit.xml")
	if err := os.WriteFile(junit, []byte("all went well yesterday"), 0o600); err != nil {
		t.Fatal(err)
	}
	err := Run(t.Context(), []string{"upgrade", "watch", "--to", "2.0.4", "--kubeconfig", "/nowhere", "--junit", junit}, io.Discard, io.Discard)
	text, readErr := os.ReadFile(junit)
	if readErr != nil {
		t.Fatal(readErr)
	}
	if ExitCode(err) != 3 || !strings.Contains(string(text), `errors="1"`) || !strings.Contains(string(text), "/nowhere") {
		t.Errorf("%v, and the JUnit file has:\n%s", err, text)
	}
}

// Invalid flags are reported before a cluster is contacted.
func TestEvidenceFlags(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	private, public := keyPair(t)
	for name, c := range map[string]struct {
		args []string
		want string
	}{
		"a key without evidence": {[]string{"--key", private}, "--key requires --evidence"},
		"a public key":           {[]string{"--evidence", filepath.Join(t.TempDir(), "e"), "--key", public}, "it is a public key"},
		"a file of the user":     {[]string{"--evidence", private}, "is not an evidence file"},
	} {
		args := append([]string{"gate", "--to", "2.0.4", "--kubeconfig", "/nowhere"}, c.args...)
		if err := Run(t.Context(), args, io.Discard, io.Discard); ExitCode(err) != 2 || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}
