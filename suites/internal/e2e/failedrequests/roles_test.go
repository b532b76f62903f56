package failedrequests

import (
	"cmp"
	"crypto/tls"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	rbacv1 "k8s.io/api/rbac/v1"
	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/deploy/audit"
	"github.com/vaultproof/vaultproof/deploy/nightly"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	runner "github.com/vaultproof/vaultproof/suites/internal/run"
)

// boundTo returns whether the roles of a manifest grant a permission. bindings has the namespace in which a ClusterRole
// is bound, if that is not the entire cluster.
func boundTo(t *testing.T, manifest []byte, bindings map[string]string) func(target.Permission) bool {
	rules := map[string][]rbacv1.PolicyRule{}
	for document := range strings.SplitSeq(string(manifest), "\n---\n") {
		var role rbacv1.Role
		if err := yaml.Unmarshal([]byte(document), &role); err != nil {
			t.Fatal(err)
		}
		scope := cmp.Or(role.Namespace, bindings[role.Name])
		rules[scope] = append(rules[scope], role.Rules...)
	}
	return func(p target.Permission) bool {
		resource := strings.TrimSuffix(p.Resource+"/"+p.Subresource, "/")
		everyone := resource == "" || resource == "selfsubjectaccessreviews"
		return everyone || slices.ContainsFunc(slices.Concat(rules[""], rules[p.Namespace]), func(rule rbacv1.PolicyRule) bool {
			return slices.Contains(rule.Verbs, p.Verb) && slices.Contains(rule.APIGroups, p.Group) && slices.Contains(rule.Resources, resource)
		})
	}
}

func TestAuditRoleCertifiesAHealthyVault(t *testing.T) {
	for _, secrets := range []string{namespace, "another-namespace"} {
		inBubble(t, func(t *testing.T) {
			c := healthy(t).start()
			c.file.TLS.CAFile = filepath.Join(t.TempDir(), "ca.crt") // as the manual requires without access to Secrets
			if err := os.WriteFile(c.file.TLS.CAFile, certificatePEM(c.ca), 0o600); err != nil {
				t.Fatal(err)
			}
			c.user = boundTo(t, audit.RBAC, map[string]string{"vaultproof-audit-connect": namespace, "vaultproof-audit-secrets": secrets})
			if got := c.mustSetUp(true).audit(); got.Verdict != report.Certified || !strings.Contains(strings.Join(got.Reasons, "\n"), "because an audit may not read some Secrets") {
				t.Errorf("with the Secrets of %s, the verdict is %s, want certified with a list of what is excused: %q", secrets, got.Verdict, got.Reasons)
			}
		})
	}
}

func TestAuditWithAPowerlessTokenIsInconclusive(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		vault := healthy(t)
		vault.tokenPaths = "auth/token/"
		got := vault.start().mustSetUp(true).audit()
		for _, c := range got.Checks {
			if want, named := map[string]report.Status{"BOOT-08": report.Passed, "ISO-12": report.Inconclusive, "OPS-28": report.Inconclusive}[c.ID]; named && c.Status != want {
				t.Errorf("%s is %s (%s), want %s", c.ID, c.Outcome(), c.Reason, want)
			}
		}
		if got.Verdict != report.VerdictInconclusive {
			t.Errorf("the verdict is %s: %q", got.Verdict, got.Reasons)
		}
	})
}

func TestNightlyRoleOpensTheRestartGates(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := healthy(t).start()
		c.file.Namespace = namespace
		c.user = boundTo(t, must(nightly.FS.ReadFile("base/rbac.yaml")), nil)
		r := c.mustSetUp(false)
		for id := range strings.FieldsSeq("OPS-18 OPS-23 OPS-24 OPS-25 OPS-26 OPS-27 OPS-39") {
			if result := r.evaluate(id, injection{}); result.Status != report.Passed {
				t.Errorf("%s is %s: %s", id, result.Outcome(), result.Reason)
			}
		}
	})
}

// Google Secret Manager has no admin interface, and the profile smoke must still certify the stack on GKE.
func TestKeyStoreWithoutAnAccessLogIsReported(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		vault := healthy(t)
		vault.withSidecar()
		r := vault.start().mustSetUp(false)
		r.Evaluator = must(runner.NewEvaluator(t.Context(), r.target, conformance.Options{}, runner.Clients{}))
		got := r.evaluate("OPS-03", injection{})
		if !got.Inapplicable || len(got.Warnings) != 1 || !strings.Contains(got.Warnings[0], "vault-unseal-share-*") {
			t.Errorf("OPS-03 is %s (%s) with warnings %q, want not applicable with a warning that names the secrets", got.Outcome(), got.Reason, got.Warnings)
		}
	})
}

func TestSubstituteIngressDoesNotFailTheServerNameCheck(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		vault := healthy(t)
		vault.ingressCertificate = func(name string) *tls.Certificate {
			if strings.HasSuffix(name, publicHost) { // which includes its subdomains
				return nil
			}
			return vault.otherCA
		}
		r := vault.start().mustSetUp(false)
		if got := r.evaluate("TLS-03", injection{}); got.Status != report.Failed {
			t.Errorf("outside a sandbox, TLS-03 is %s: %s", got.Outcome(), got.Reason)
		}
		sandbox := conformance.Options{Substitutions: []report.Substitution{{}}}
		r.Evaluator = must(runner.NewEvaluator(t.Context(), r.target, sandbox, runner.Clients{}))
		if got := r.evaluate("TLS-03", injection{}); got.DisplayOutcome() != report.Untested {
			t.Errorf("in a sandbox, TLS-03 is %s: %s", got.DisplayOutcome(), got.Reason)
		}
	})
}

// audit evaluates the profile audit.
func (r run) audit() *report.Report {
	var all report.Report
	var required []string
	for _, id := range must(runner.Selected(conformance.Options{Profile: "audit"})) {
		result := r.evaluate(id, injection{})
		if all.Checks = append(all.Checks, result); !result.Inapplicable {
			required = append(required, id)
		}
	}
	report.Judge(&all, required)
	return &all
}

// inBubble runs a test with a fake clock. Two collections empty the pools of the secret scanner, whose channels belong
// to an earlier bubble.
func inBubble(t *testing.T, test func(*testing.T)) {
	runtime.GC()
	runtime.GC()
	synctest.Test(t, test)
}
