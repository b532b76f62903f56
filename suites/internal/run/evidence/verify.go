package evidence

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	intoto "github.com/in-toto/attestation/go/v1"
	"github.com/secure-systems-lab/go-securesystemslib/dsse"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// largestEvidence is the size limit of an evidence file, in bytes. A run with all checks needs a few thousand.
const largestEvidence = 4 << 20

// Claim is the content of evidence whose signature has been verified.
type Claim struct {
	Result   Result
	Subjects []Subject
	// About names the command that ran, such as "vaultproof certify".
	About                  string
	Passed, Warned, Denied []string
	Run                    Run
}

// Subject is an image that was tested.
type Subject struct {
	Name string
	// Digest is written as sha256:…
	Digest string
}

// ErrNotSigned means that no signature in the file matches the key.
var ErrNotSigned = errors.New("no signature matches this key: the file was modified or signed with a different key")

// file is the envelope that Write creates, or a cosign bundle that contains such an envelope.
type file struct {
	dsse.Envelope
	Bundled *dsse.Envelope `json:"dsseEnvelope"`
	// Statement is set if the file is an unsigned statement.
	Statement string `json:"_type"`
}

func (f *file) envelope() *dsse.Envelope { return cmp.Or(f.Bundled, &f.Envelope) }

// Verify reads the evidence at path and verifies its signature with the public key.
func Verify(ctx context.Context, path string, key dsse.Verifier) (*Claim, error) {
	text, err := bounded.ReadFile(path, largestEvidence)
	if err != nil {
		return nil, fmt.Errorf("reading the evidence: %w", err)
	}
	claim, err := verify(ctx, text, key)
	if err != nil {
		return nil, fmt.Errorf("cannot verify %s: %w", path, err)
	}
	return claim, nil
}

func verify(ctx context.Context, text []byte, key dsse.Verifier) (*Claim, error) {
	var f file
	if err := json.Unmarshal(text, &f); err != nil {
		return nil, fmt.Errorf("not an evidence file: %s", bounded.Sentence(err))
	}
	envelope := f.envelope()
	switch {
	case f.Statement != "":
		return nil, errors.New("the file is not signed")
	case len(envelope.Signatures) == 0 || envelope.PayloadType != payloadType:
		return nil, errors.New("not a signed in-toto statement")
	}
	verifier, err := dsse.NewEnvelopeVerifier(key)
	if err != nil {
		return nil, fmt.Errorf("creating the verifier: %w", err)
	}
	_, statement, err := verifier.VerifyAndDecode(ctx, envelope)
	if err != nil {
		return nil, ErrNotSigned
	}
	return claimOf(statement)
}

// claimOf parses a statement.
func claimOf(text []byte) (*Claim, error) {
	var s intoto.Statement
	err := protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(text, &s)
	if err == nil {
		err = s.Validate()
	}
	if err != nil {
		return nil, fmt.Errorf("the signed payload is not an in-toto statement: %s", bounded.Sentence(err))
	}
	if s.GetPredicateType() != PredicateType {
		return nil, fmt.Errorf("the statement is not a test result: its predicate type is %s", s.GetPredicateType())
	}
	predicateJSON, err := protojson.Marshal(s.GetPredicate())
	if err != nil {
		return nil, fmt.Errorf("reading the results: %w", err)
	}
	var p predicate
	if err := json.Unmarshal(predicateJSON, &p); err != nil {
		return nil, fmt.Errorf("cannot parse the results: %s", bounded.Sentence(err))
	}
	if p.Run.Verdict == "" { // the same key may also sign an image's other test results
		return nil, errors.New("the test results were not produced by vaultproof")
	}
	c := &Claim{Result: p.Result, Passed: p.PassedTests, Warned: p.WarnedTests, Denied: p.FailedTests, Run: p.Run}
	for _, one := range p.Configuration {
		c.About = strings.TrimSpace(c.About + " " + one.Name)
	}
	for _, subject := range s.GetSubject() {
		for _, algorithm := range slices.Sorted(maps.Keys(subject.GetDigest())) {
			c.Subjects = append(c.Subjects, Subject{subject.GetName(), algorithm + ":" + subject.GetDigest()[algorithm]})
		}
	}
	return c, nil
}

// Certifies reports whether the images passed. An unknown result does not pass.
func (c *Claim) Certifies() bool { return c.Result == Passed || c.Result == Warned }

// Covers reports whether the evidence is about the image with this digest, such as sha256:….
func (c *Claim) Covers(digest string) bool {
	return slices.ContainsFunc(c.Subjects, func(s Subject) bool { return strings.EqualFold(s.Digest, digest) })
}

// Print writes the claim in human-readable form.
func (c *Claim) Print(w io.Writer) error {
	out := tabwriter.NewWriter(w, 0, 4, 2, ' ', 0)
	row := func(what string, value string) {
		if value != "" {
			fmt.Fprintf(out, "%s\t%s\n", what, bounded.Printable(value))
		}
	}
	row("result", string(c.Result))
	row("subject", c.About)
	row("verdict", string(c.Run.Verdict))
	row("scope", c.Run.Scope)
	if !c.Run.Ended.IsZero() {
		row("date", c.Run.Ended.Format(time.RFC3339))
	}
	where := c.Run.Namespace
	if c.Run.Cluster != "" {
		where += " of cluster " + c.Run.Cluster
	}
	row("Vault", strings.TrimSpace(c.Run.VaultVersion+" in "+cmp.Or(where, "an unspecified namespace")))
	row("build", c.Run.VaultBuild)
	for _, s := range c.Subjects {
		row("image", strings.TrimSpace(s.Name+"  "+s.Digest))
	}
	row("passed", fmt.Sprintf("%d checks", len(c.Passed)))
	row("warned", strings.Join(c.Warned, ", "))
	row("failed", strings.Join(c.Denied, ", "))
	row("not verified", strings.Join(c.Run.Open, ", "))
	row("relaxed budgets", strings.Join(c.Run.LongerBudgets, ", "))
	for _, condition := range c.Run.Conditions {
		row("condition", condition)
	}
	for _, group := range c.Run.LeftOut {
		row("excluded", strings.Join(group.Checks, ", ")+": "+group.Reason)
	}
	for _, a := range c.Run.Accepted {
		row("accepted", a.Subject()+", "+a.String())
	}
	if err := out.Flush(); err != nil {
		return fmt.Errorf("printing the evidence: %w", err)
	}
	return nil
}
