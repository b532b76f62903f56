package tenancy

import (
	"context"
	"crypto/rand"
	"embed"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/deploy/terraform/runner"
	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
)

//go:embed ten_05_leaky.tf
var leaky embed.FS

var ten05 = conformance.Check{
	ID: "TEN-05", Area: area, Level: conformance.Must, Concurrency: conformance.OwnPods,
	Title:     "Terraform's files contain no token or unseal key",
	Assertion: "Terraform's files (state, state backup, plan, .terraform, lock file, log) contain no Vault token, unseal key or service account token",
	Source:    "hashicorp/terraform-provider-vault#2742 and #2715 (the reviewer's token in the state); HashiCorp Terraform, sensitive data in state",
	Observe: "searches every file in both tenants' workspaces after a plan, in all encodings and inside archives, for every secret in the key store and for anything that looks like a token or a private key; " +
		"as a control, the same search must find the secrets that a deliberately leaky module writes",
	Timeout:  8 * time.Minute,
	Duration: 19 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "Terraform's files contain secrets",
		Impact:  "Anyone who can read the Terraform state can log in to Vault.",
		Fix:     "Remove tokens from variables and data sources, rotate the exposed tokens, and encrypt the state.",
	},
}

var _ = conformance.Assert(ten05, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	env := conformance.Observe(tenants(ctx, r))
	r.By("searching a module with deliberate leaks as a control")
	canaries := newCanaries()
	search := conformance.Observe(canaries.search(conformance.Observe(r.Target.Needles(ctx))))
	conformance.Prepare(canaries.control(ctx, env.Terraform(env.A), search))

	var leaks []error
	for _, t := range env.both() {
		r.By("searching the Terraform files of tenant %s after a plan", t.Name)
		conformance.Observe(env.planTenant(ctx, t))
		seen, err := search.workspace(env.Terraform(t))
		if err == nil {
			err = seen.complete(runner.StateFile, runner.PlanFile, runner.LockFile, runner.LogFile)
		}
		conformance.Prepare(withPrefix("tenant "+t.Name, err))
		r.Measure("searched_"+t.Name+"_bytes", float64(seen.bytes))
		leaks = append(leaks, r.Proven(r.Intercept(ctx, func(g Gomega) { g.Expect(seen).To(containNoSecrets(t)) })))
	}
	return errors.Join(leaks...)
})

// canaries are fake secrets, keyed by the kind of secret that they resemble.
type canaries map[string]string

func newCanaries() canaries {
	random := func(n int) string {
		b := make([]byte, n)
		_, _ = rand.Read(b) // never fails
		return base64.RawURLEncoding.EncodeToString(b)
	}
	claims := base64.RawURLEncoding.EncodeToString([]byte(`{"iss":"vaultproof","sub":"nobody"}`))
	return canaries{
		"a Vault token":    "hvs." + random(24),
		"a JSON web token": base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`)) + "." + claims + "." + random(32),
		"an unseal key":    random(33),
	}
}

// search returns a scanner for the needles and the canaries, which also matches secret patterns.
func (c canaries) search(needles []leak.Needle) (*search, error) {
	for name, value := range c {
		needles = append(needles, leak.Needle{Name: "canary: " + name, Value: []byte(value)})
	}
	scanner, err := leak.NewTested(needles...)
	if err != nil {
		return nil, err
	}
	return &search{scanner}, nil
}

// control makes Terraform leak the canaries, using the same tool as a tenant's workspace, and verifies that the search
// finds them in every kind of file.
func (c canaries) control(ctx context.Context, like *runner.Workspace, s *search) (err error) {
	const module = "control module with deliberate leaks"
	w, err := like.Another(leaky, map[string]any{"canaries": c})
	if err != nil {
		return withPrefix(module, err)
	}
	defer func() { err = errors.Join(err, w.Close()) }()
	if err := w.Apply(ctx); err != nil {
		return withPrefix(module, err)
	}
	if _, err := w.Plan(ctx); err != nil {
		return withPrefix(module, err)
	}
	seen, err := s.workspace(w)
	if err != nil {
		return withPrefix(module, err)
	}
	return c.found(seen)
}

// found returns an error if the search by value or by pattern missed a canary in a file that must contain it.
func (c canaries) found(seen scanResult) error {
	for _, file := range []string{runner.StateFile, runner.PlanFile, runner.LogFile} {
		for name := range c {
			if !slices.Contains(seen.secrets[file], "canary: "+name) {
				return fmt.Errorf("the search missed %s that the control module wrote to %s, so finding no secrets would prove nothing", name, file)
			}
		}
		for like := range secretPatterns {
			if c[like] != "" && !slices.Contains(seen.secrets[file], "what looks like "+like) {
				return fmt.Errorf("the search did not recognize %s that the control module wrote to %s, so finding no secrets would prove nothing", like, file)
			}
		}
	}
	return nil
}

// scanResult lists the files that were searched and the secrets found in them.
type scanResult struct {
	files   []string
	bytes   int64
	secrets map[string][]string // by file
	unread  []string            // parts that could not be searched
}

// complete returns an error unless the wanted files exist and all content was searched.
func (l scanResult) complete(wanted ...string) error {
	for _, file := range wanted {
		if !slices.Contains(l.files, file) {
			return fmt.Errorf("cannot search %s: Terraform did not write that file", file)
		}
	}
	if len(l.unread) > 0 {
		return fmt.Errorf("some content could not be searched: %s", strings.Join(l.unread, "; "))
	}
	return nil
}

// containNoSecrets fails if a secret was found.
func containNoSecrets(t tenancy.Tenant) OmegaMatcher {
	return conformance.Matcher(func(l scanResult) error {
		var wrong []string
		for _, file := range l.files {
			if found := l.secrets[file]; len(found) > 0 {
				wrong = append(wrong, file+" contains "+strings.Join(found, ", "))
			}
		}
		if len(wrong) == 0 {
			return nil
		}
		return fmt.Errorf("in the Terraform files of tenant %s, %s; want no secrets: anyone who reads the state gets them, and a backup keeps them after they are replaced (terraform-provider-vault#2742)", t.Name, strings.Join(wrong, "; "))
	})
}

// search looks for secrets in workspaces.
type search struct{ scanner *leak.Scanner }

// workspace searches every file of a workspace.
func (s *search) workspace(w *runner.Workspace) (scanResult, error) {
	l := scanResult{secrets: map[string][]string{}}
	var err error
	if l.files, err = w.Files(); err != nil {
		return l, err
	}
	for _, file := range l.files {
		if err := s.file(filepath.Join(w.Dir(), file), file, &l); err != nil {
			return l, err
		}
	}
	return l, nil
}

func (s *search) file(path, name string, l *scanResult) error {
	open, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("searching Terraform's files: %w", err)
	}
	defer open.Close()
	found, size, err := s.scanner.ScanPlace(name, open)
	l.bytes += size
	if err != nil {
		return fmt.Errorf("searching Terraform's files: %w", err)
	}
	for _, f := range found {
		if f.Needle == "" {
			l.unread = append(l.unread, f.String())
		} else if !slices.Contains(l.secrets[name], f.Needle) {
			l.secrets[name] = append(l.secrets[name], f.Needle)
		}
	}
	if strings.HasPrefix(name, runner.ProvidersDir+"/") {
		return nil // unmodified provider binaries may contain example tokens
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("searching Terraform's files: %w", err)
	}
	similar, err := lookalikes(content)
	if err != nil {
		return fmt.Errorf("searching Terraform's file %s: %w", name, err)
	}
	for _, like := range similar {
		l.secrets[name] = append(l.secrets[name], "what looks like "+like)
	}
	return nil
}
