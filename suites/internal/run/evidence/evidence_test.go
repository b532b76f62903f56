package evidence

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/secure-systems-lab/go-securesystemslib/dsse"

	"github.com/vaultproof/vaultproof/pkg/report"
)

const someDigest = "sha256:" + "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

// pair writes a key pair as openssl does, and returns the paths of the private and public key.
func pair(t *testing.T, key crypto.Signer) (private, public string) {
	t.Helper()
	dir := t.TempDir()
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	open, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		t.Fatal(err)
	}
	return keep(t, filepath.Join(dir, "key.pem"), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret})),
		keep(t, filepath.Join(dir, "public.pem"), pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: open}))
}

func keep(t *testing.T, path string, text []byte) string {
	t.Helper()
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func edKey(t *testing.T) crypto.Signer {
	t.Helper()
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func ecKey(t *testing.T) *ecdsa.PrivateKey {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// run returns a certified run with an accepted finding.
func run() *report.Report {
	r := &report.Report{
		RunID: "20261201t100000-ab12", Profile: "certify -profile smoke", Ended: time.Date(2026, 12, 1, 10, 0, 0, 0, time.UTC),
		Target: report.Target{Namespace: "vault", VaultVersion: "1.21.1", Images: map[string]string{
			"hashicorp/vault:1.21.1": "docker.io/hashicorp/vault@" + someDigest, "loaded": "sha256:" + strings.Repeat("ab", 32), "unknown": "",
		}},
		Accepted: []report.Acceptance{{Check: "TLS-04", Owner: "platform team", Reason: "an old load balancer", Until: "2027-03-31"}},
		Checks: []report.Check{
			{ID: "ACT-01", Level: report.Must, Status: report.Passed},
			{ID: "TLS-04", Level: report.Must, Status: report.Failed},
		},
	}
	report.Judge(r, nil)
	return r
}

func signed(t *testing.T, r *report.Report, key string) string {
	t.Helper()
	signer, err := PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "evidence.json")
	if err := Write(t.Context(), path, signer, r); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestEvidenceRoundTrip(t *testing.T) {
	for name, key := range map[string]crypto.Signer{"ed25519": edKey(t), "ECDSA": ecKey(t)} {
		private, public := pair(t, key)
		verifier, err := PublicKey(public)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		claim, err := Verify(t.Context(), signed(t, run(), private), verifier)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if claim.Result != Warned || !claim.Certifies() || !slices.Equal(claim.Passed, []string{"ACT-01"}) || !slices.Equal(claim.Warned, []string{"TLS-04"}) {
			t.Errorf("%s: the claim is %+v, want a warning for TLS-04", name, claim)
		}
		if !claim.Covers(someDigest) || claim.Covers(strings.Replace(someDigest, "0", "1", 1)) || len(claim.Subjects) != 2 {
			t.Errorf("%s: it is about %+v", name, claim.Subjects)
		}
		var out strings.Builder
		if err := claim.Print(&out); err != nil {
			t.Fatal(err)
		}
		for _, want := range []string{"WARNED", "certify -profile smoke", "2026-12-01T10:00:00Z", someDigest, "1.21.1 in vault", "TLS-04, accepted by platform team until 2027-03-31: an old load balancer"} {
			if !strings.Contains(out.String(), want) {
				t.Errorf("%s: %q is not in\n%s", name, want, &out)
			}
		}
	}
}

// A gate must be able to see that the run used relaxed budgets.
func TestLongerBudgetsAreAWarning(t *testing.T) {
	for _, c := range []struct {
		longer []string
		want   Result
	}{{nil, Passed}, {[]string{"RES-01 10m0s instead of 8s"}, Warned}} {
		r := run()
		r.Checks, r.LongerBudgets = r.Checks[:1], c.longer
		report.Judge(r, nil)
		text, err := Statement(r)
		if err != nil {
			t.Fatal(err)
		}
		claim, err := claimOf(text)
		if err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		if err := claim.Print(&out); err != nil {
			t.Fatal(err)
		}
		if claim.Result != c.want || !strings.Contains(out.String(), strings.Join(c.longer, "")) {
			t.Errorf("with the budgets %q it is %s, want %s and them in\n%s", c.longer, claim.Result, c.want, &out)
		}
	}
}

// Only a certified run passes. A skipped MUST check is as much a gap as a failed one.
func TestUncertifiedRunsFail(t *testing.T) {
	for name, change := range map[string]func(*report.Report){
		"failed":       func(r *report.Report) { r.Checks[0].Status = report.Failed },
		"skipped":      func(r *report.Report) { r.Checks[0].Status = report.Skipped },
		"inconclusive": func(r *report.Report) { r.Checks[0].Status = report.Inconclusive },
		"broken":       func(r *report.Report) { r.Broken = "no node" },
		"a selection":  func(r *report.Report) { r.Chosen = []string{"ACT-01"} },
		"lost writes": func(r *report.Report) {
			r.Faults = []report.Fault{{ID: "RES-01#1", Witness: "w", WitnessedAt: time.Now(), AckedWritesLost: 1}}
		},
	} {
		r := run()
		change(r)
		report.Judge(r, nil)
		text, err := Statement(r)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		claim, err := claimOf(text)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if claim.Certifies() {
			t.Errorf("%s: the verdict is %s, and the evidence certifies", name, r.Verdict)
		}
	}
}

// A pipeline may sign the results of an image's unit tests with the same key.
func TestOtherTestsCertifyNothing(t *testing.T) {
	claim, err := claimOf([]byte(`{"_type":"https://in-toto.io/Statement/v1","subject":[{"name":"vault","digest":{"sha256":"` + strings.TrimPrefix(someDigest, "sha256:") + `"}}],` +
		`"predicateType":"` + PredicateType + `","predicate":{"result":"PASSED","configuration":[{"name":"unit tests"}],"passedTests":["TestBuild"]}}`))
	if err == nil || !strings.Contains(err.Error(), "not produced by vaultproof") {
		t.Errorf("%+v (%v), want it refused", claim, err)
	}
}

func TestNoEvidenceWithoutADigest(t *testing.T) {
	r := run()
	r.Target.Images = map[string]string{"hashicorp/vault:1.21.1": ""}
	if _, err := Statement(r); !errors.Is(err, ErrNoDigest) {
		t.Errorf("error %v, want one on digests", err)
	}
}

func TestVerifyRejectsInvalidEvidence(t *testing.T) {
	private, public := pair(t, edKey(t))
	path := signed(t, run(), private)
	verifier, err := PublicKey(public)
	if err != nil {
		t.Fatal(err)
	}
	_, other := pair(t, edKey(t))
	otherKey, err := PublicKey(other)
	if err != nil {
		t.Fatal(err)
	}
	good, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	statement, err := Statement(run())
	if err != nil {
		t.Fatal(err)
	}
	envelope := func(change func(*dsse.Envelope)) []byte {
		var e dsse.Envelope
		if err := json.Unmarshal(good, &e); err != nil {
			t.Fatal(err)
		}
		change(&e)
		text, err := json.Marshal(e)
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	for name, c := range map[string]struct {
		text []byte
		key  dsse.Verifier
		want string
	}{
		"another key": {good, otherKey, "no signature matches this key"},
		"changed": {envelope(func(e *dsse.Envelope) {
			e.Payload = base64.StdEncoding.EncodeToString(bytes.Replace(statement, []byte("WARNED"), []byte("PASSED"), 1))
		}), verifier, "no signature matches this key"},
		"another type":    {envelope(func(e *dsse.Envelope) { e.PayloadType = "text/plain" }), verifier, "not a signed in-toto statement"},
		"no signature":    {envelope(func(e *dsse.Envelope) { e.Signatures = nil }), verifier, "not a signed in-toto statement"},
		"never signed":    {statement, verifier, "is not signed"},
		"no JSON":         {[]byte("certified!"), verifier, "not an evidence file"},
		"something else":  {[]byte(`{"schema": "vaultproof.report/v1"}`), verifier, "not a signed in-toto statement"},
		"signed nonsense": {reSigned(t, private, []byte("{}")), verifier, "not an in-toto statement"},
		"another claim":   {reSigned(t, private, bytes.Replace(statement, []byte("test-result"), []byte("vulns"), 1)), verifier, "not a test result"},
	} {
		bad := keep(t, filepath.Join(t.TempDir(), "evidence.json"), c.text)
		if _, err := Verify(t.Context(), bad, c.key); err == nil || !strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), bad) {
			t.Errorf("%s: %v, want the file and %q", name, err, c.want)
		}
	}
}

func reSigned(t *testing.T, private string, statement []byte) []byte {
	t.Helper()
	signer, err := PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	text, err := sign(t.Context(), signer, statement)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// keyWithoutID is a key without an ID, as cosign uses for verification.
type keyWithoutID struct{ dsse.Verifier }

func (keyWithoutID) KeyID() (string, error) { return "", nil }

func TestKeyWithoutAnIDVerifies(t *testing.T) {
	for name, key := range map[string]crypto.Signer{"ed25519": edKey(t), "ECDSA": ecKey(t)} {
		private, public := pair(t, key)
		verifier, err := PublicKey(public)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := Verify(t.Context(), signed(t, run(), private), keyWithoutID{verifier}); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Cosign signs a statement too, and wraps the envelope.
func TestCosignBundleIsAccepted(t *testing.T) {
	private, public := pair(t, ecKey(t))
	envelope, err := os.ReadFile(signed(t, run(), private))
	if err != nil {
		t.Fatal(err)
	}
	bundle := `{"mediaType":"application/vnd.dev.sigstore.bundle.v0.3+json","verificationMaterial":{"publicKey":{"hint":"x"}},"dsseEnvelope":` + string(envelope) + `}`
	verifier, err := PublicKey(public)
	if err != nil {
		t.Fatal(err)
	}
	if claim, err := verify(t.Context(), []byte(bundle), verifier); err != nil || claim.Result != Warned {
		t.Errorf("%+v (%v), want the claim in the bundle", claim, err)
	}
}

func TestKeyFormats(t *testing.T) {
	private, public := pair(t, edKey(t))
	old, err := x509.MarshalECPrivateKey(ecKey(t))
	if err != nil {
		t.Fatal(err)
	}
	// openssl ecparam -genkey writes two blocks.
	two := append(pem.EncodeToMemory(&pem.Block{Type: "EC PARAMETERS", Bytes: []byte{6, 0}}), pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: old})...)
	modulus := new(big.Int).Lsh(big.NewInt(1), 2047)
	large, err := x509.MarshalPKIXPublicKey(&rsa.PublicKey{N: modulus, E: 65537})
	if err != nil {
		t.Fatal(err)
	}
	file := func(text []byte) string { return keep(t, filepath.Join(t.TempDir(), "k.pem"), text) }
	for name, c := range map[string]struct {
		read func(string) (dsse.SignerVerifier, error)
		path string
		want string // in the error
	}{
		"private":           {PrivateKey, private, ""},
		"public":            {PublicKey, public, ""},
		"two blocks":        {PrivateKey, file(two), ""},
		"public to sign":    {PrivateKey, public, "it is a public key"},
		"private to verify": {PublicKey, private, "openssl pkey"},
		"not there":         {PublicKey, filepath.Join(t.TempDir(), "none"), "no such file"},
		"no PEM":            {PublicKey, file([]byte("ssh-ed25519 AAAA")), "not a PEM file"},
		"encrypted":         {PrivateKey, file(pem.EncodeToMemory(&pem.Block{Type: "ENCRYPTED SIGSTORE PRIVATE KEY", Bytes: []byte("x")})), "encrypted keys are not supported"},
		"RSA":               {PublicKey, file(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: large})), "use ed25519 or ECDSA"},
		"a certificate":     {PublicKey, file(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte("x")})), "no PEM-encoded key"},
	} {
		_, err := c.read(c.path)
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), c.path)) {
			t.Errorf("%s: %v, want the path and %q", name, err, c.want)
		}
	}
}

// A run that writes no evidence must not leave the previous run's evidence behind.
func TestPrepare(t *testing.T) {
	private, _ := pair(t, edKey(t))
	statement, err := Statement(run())
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		path string
		want string // in the error
	}{
		"signed before":   {signed(t, run(), private), ""},
		"a statement":     {keep(t, filepath.Join(t.TempDir(), "e"), statement), ""},
		"an empty file":   {keep(t, filepath.Join(t.TempDir(), "e"), nil), ""},
		"nothing":         {filepath.Join(t.TempDir(), "e"), ""},
		"the private key": {private, "is not an evidence file"},
		"a report":        {keep(t, filepath.Join(t.TempDir(), "e"), []byte(`{"schema":"x"}`)), "is not an evidence file"},
		"no folder":       {filepath.Join(t.TempDir(), "none", "e"), "does not exist: create it"},
	} {
		_, before := os.Stat(c.path)
		err := Prepare(c.path)
		_, after := os.Stat(c.path)
		if c.want == "" && (err != nil || after == nil) {
			t.Errorf("%s: %v, and the file is still there: %t", name, err, after == nil)
		}
		if c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want) || (before == nil) != (after == nil)) {
			t.Errorf("%s: %v, want %q and the file as it was", name, err, c.want)
		}
	}
}

func FuzzClaimOf(f *testing.F) {
	text, err := Statement(run())
	if err != nil {
		f.Fatal(err)
	}
	f.Add(text)
	f.Add([]byte(`{"_type":"https://in-toto.io/Statement/v1","subject":[null],"predicate":{}}`))
	f.Fuzz(func(_ *testing.T, text []byte) {
		if claim, err := claimOf(text); err == nil {
			_ = claim.Covers(someDigest)
		}
	})
}

func TestConditionsAreAWarning(t *testing.T) {
	r := run()
	r.Checks, r.Conditions, r.Target.VaultBuild = r.Checks[:1], []string{"This run unsealed the pods"}, "the official image"
	r.LeftOut = []report.LeftOut{{Checks: []string{"RES-05"}, Reason: "Chaos Mesh is not installed"}}
	report.Judge(r, nil)
	text, err := Statement(r)
	if err != nil {
		t.Fatal(err)
	}
	claim, err := claimOf(text)
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	if err := claim.Print(&out); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{string(Warned), r.Conditions[0], r.Target.VaultBuild, "RES-05: Chaos Mesh is not installed"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the evidence lacks %q:\n%s", want, &out)
		}
	}
}
