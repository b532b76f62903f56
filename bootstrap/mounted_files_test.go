package main

import (
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/policies"
	"github.com/vaultproof/vaultproof/bootstrap/status"
	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// survivesBadFiles spoils all files at once. The tests of package mounted spoil each one separately.
func survivesBadFiles(t *testing.T, r *podRig) {
	active, account := r.active(), filepath.Dir(r.api.token)
	original := map[string]string{}
	for _, file := range []string{
		r.Path("tls.crt"), r.Path("tls.key"), r.Path("ca.crt"), r.Path("published.crt"), r.Path("custody-ca.crt"), r.Path("token"),
		r.api.token, filepath.Join(account, "ca.crt"), filepath.Join(account, "namespace"), r.Path("admin.hcl"),
		active.Config(), r.Path("extra.hcl"),
	} {
		content, err := os.ReadFile(file)
		must(t, err)
		original[file] = string(content)
	}
	replaceAll := func(content string) func() {
		return func() {
			for file := range original {
				testutil.WriteFile(t, file, content)
			}
		}
	}
	removeAll := func() {
		for file := range original {
			must(t, os.Remove(file))
		}
	}
	restoreAll := func() {
		for file, content := range original {
			testutil.WriteFile(t, file, content)
		}
	}
	replacePair := func(pair issuer.Keypair) func() {
		return func() {
			r.File("tls.crt", pair.Cert)
			r.File("tls.key", pair.Key)
		}
	}
	otherCA, err := issuer.NewCA("other", time.Hour)
	must(t, err)
	r.Roots.AppendCertsFromPEM(otherCA.PEM()) // clients may trust it before the pods do
	everyInput := []string{
		r.Path("tls.key"), r.Path("published.crt"), r.Path("custody-ca.crt"), r.Path("token"), r.api.token,
		filepath.Join(account, "ca.crt"), filepath.Join(account, "namespace"), r.Path("admin.hcl"), "/vault/config/vault.hcl",
	}
	failures := r.writeThrough(t, active)
	for _, c := range []struct {
		name  string
		spoil func()
		named []string // in the warning
	}{
		{"removed", removeAll, everyInput},
		{"emptied", replaceAll(""), everyInput},
		{"damaged", replaceAll("not { valid"), everyInput},
		{"without its key", func() { r.File("tls.crt", r.issue(r.ca, podNames...).Cert) }, []string{"does not match"}},
		{"without its CA", replacePair(r.issue(otherCA, podNames...)), []string{"unknown authority"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			g := NewWithT(t)
			c.spoil()
			for _, text := range c.named {
				g.Eventually(active.fileWarning, settle, "200ms").Should(ContainSubstring(text))
			}
			must(t, active.Process().Signal(syscall.SIGHUP)) // as for a new audit file
			r.checkKeysAndReexecute(t, active)
			for _, p := range r.pods {
				p.awaitProbe(t, http.StatusOK)
			}
			g.Expect(active.fileWarning()).NotTo(BeEmpty(), "after the re-exec")
			restoreAll()
			g.Eventually(active.fileWarning, settle, "200ms").Should(BeEmpty())
		})
	}
	t.Run("a command", func(t *testing.T) {
		removeAll()
		defer restoreAll()
		args := slices.Concat([]string{"break-glass", "-last-good-dir", active.lastGood()}, active.connectArgs())
		output, err := exec.CommandContext(t.Context(), r.binary, args...).CombinedOutput()
		NewWithT(t).Expect(err).NotTo(HaveOccurred(), string(output))
	})
	g := NewWithT(t)
	g.Expect(failures()).To(BeEmpty())
	g.Expect(r.active()).To(BeIdenticalTo(active))
}

func (p *pod) fileWarning() (string, error) {
	var s status.Status
	var err error
	testutil.Within(settle, func() bool { s, err = p.status(); return err == nil }) // a re-exec closes the port briefly
	return s.Warnings[status.MountedFile], err
}

// checkKeysAndReexecute returns when the process that follows a successful key check has started.
func (r *podRig) checkKeysAndReexecute(t *testing.T, p *pod) {
	t.Helper()
	g := NewWithT(t)
	starts := func() int { return strings.Count(p.log.String(), "bootstrap sidecar started") }
	before, began := starts(), time.Now()
	g.Eventually(func(g Gomega) {
		response, err := r.http.Get("https://" + p.statusAddress() + "/keys")
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(response.Body.Close()).To(Succeed())
		s, err := p.status()
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(s.Keys.Result).To(Equal(status.KeysVerified))
		g.Expect(s.Keys.At).To(BeTemporally(">", began))
	}, settle, "1s").Should(Succeed())
	g.Eventually(starts, settle, "100ms").Should(BeNumerically(">", before))
}

// A pod that starts with a bad policy unseals Vault, and provisions it once the file is valid.
func TestBadPolicyAtTheFirstStart(t *testing.T) {
	parallel(t)
	g, r := NewWithT(t), newRig(t, 1)
	p := r.pods[0]
	p.extra = []string{"-policy-dir", r.Dir}
	p.startVault()
	p.startSidecar()
	p.await("unsealed without policies", settle, func(s status.Status) bool {
		return s.Role == "active" && strings.Contains(s.Why, "admin.hcl")
	})
	g.Expect(p.fileWarning()).To(ContainSubstring(r.Path("admin.hcl")))
	p.awaitProbe(t, http.StatusOK)

	r.writePolicies()
	p.await("provisioned", settle, provisioned)
	g.Eventually(p.fileWarning, settle).Should(BeEmpty())
}

// writePolicies copies the built-in policies to the rig's directory.
func (r *rig) writePolicies() {
	builtIn, err := policies.Load("")
	must(r.T, err)
	for name, text := range builtIn {
		r.File(name+".hcl", []byte(text))
	}
}
