package failedrequests

import (
	"strings"
	"testing"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/deploy/audit"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// reviewWithClientTokens configures the mount as the hardened stack requires.
func reviewWithClientTokens(d *deployment) {
	d.replaceData(authConfig, "{", `{"disable_local_ca_jwt":true,`)
	authCA(d, d.ca)
}

func TestKubernetesAuthPassesOnlyIfAClientCanLogIn(t *testing.T) {
	denyReviews := func(d *deployment) { d.permissions["create tokenreviews"] = false }
	removeToken := func(d *deployment) {
		d.pods[0].edit = func(p *corev1.Pod) { p.Spec.Containers[0].VolumeMounts = nil }
	}
	bindOtherAccount := func(d *deployment) { d.replaceData(authRole, `["web"]`, `["gone"]`) }
	type edits = []func(*deployment)
	for name, c := range map[string]struct {
		edits edits
		want  report.Status
		cause string
	}{
		"Vault may review":       {want: report.Passed},
		"Vault may not":          {edits{denyReviews}, report.Failed, "cannot-review-tokens"},
		"the client may review":  {edits{reviewWithClientTokens}, report.Passed, ""},
		"the client may not":     {edits{reviewWithClientTokens, denyReviews}, report.Failed, "client-cannot-review/" + authRole},
		"no client exists":       {edits{reviewWithClientTokens, bindOtherAccount}, report.Skipped, ""},
		"no token and no CA":     {edits{removeToken}, report.Failed, "logins-fail/auth/kubernetes/"},
		"no token, with the fix": {edits{removeToken, reviewWithClientTokens}, report.Passed, ""},
	} {
		inBubble(t, func(t *testing.T) {
			g, vault := NewWithT(t), healthy(t)
			vault.withoutTLS()
			for _, edit := range c.edits {
				edit(vault)
			}
			cluster := vault.start()
			cluster.user = boundTo(t, audit.RBAC, nil)
			got := cluster.mustSetUp(true).evaluate("OPS-28", injection{})
			g.Expect(got.Status).To(Equal(c.want), "%s: %s", name, report.Line(got))
			if c.want == report.Failed {
				// A fix of its own replaces the check's example, which would not help here.
				g.Expect(got.Findings).To(ConsistOf(And(HaveField("Cause", c.cause), HaveField("Advice.Fix", ContainSubstring("auth-delegator")))), name)
			}
		})
	}
}

func TestNamespaceSelectors(t *testing.T) {
	const selector = `"bound_service_account_namespace_selector"`
	alsoListing := func(namespace string) func(*deployment) {
		return func(d *deployment) {
			d.replaceData(authRole, selector, `"bound_service_account_namespaces":["`+namespace+`"],`+selector)
		}
	}
	for name, c := range map[string]struct {
		edit func(*deployment)
		want report.Status
		// line is a part of the check's line in the output. If it is empty, the line has only the title.
		line string
	}{
		"no permission": {
			func(*deployment) {}, report.Failed, "every login with role auth/kubernetes/role/web is refused",
		},
		"a ClusterRoleBinding":          {func(d *deployment) { d.permissions["get namespaces"] = true }, report.Passed, ""},
		"permission for that namespace": {func(d *deployment) { d.permissions["get namespaces vault"] = true }, report.Passed, ""},
		"all namespaces are listed":     {alsoListing("*"), report.Passed, ""},
		"one namespace is listed":       {alsoListing("vault"), report.Passed, "warning: role auth/kubernetes/role/web refuses logins"},
		"no token to read them with": {
			func(d *deployment) { d.replaceData(authConfig, "{", `{"disable_local_ca_jwt":true,`) }, report.Failed, "disable_local_ca_jwt",
		},
		"a stored reviewer token": {
			func(d *deployment) { d.replaceData(authConfig, "false", "true") },
			report.Skipped, "not tested: no defect was found at auth/kubernetes/",
		},
	} {
		inBubble(t, func(t *testing.T) {
			vault := healthy(t)
			vault.withoutTLS()
			selectNamespacesByLabel(vault)
			c.edit(vault)
			got := vault.start().mustSetUp(false).evaluate("OPS-28", injection{})
			line := report.Line(got)
			if got.Status != c.want {
				t.Errorf("%s: want %s:\n%s", name, c.want, line)
			}
			if !strings.Contains(line, c.line) || c.line == "" && !strings.HasSuffix(line, got.Title) {
				t.Errorf("%s: want %q in the line:\n%s", name, c.line, line)
			}
		})
	}
}

func TestIssuerValidationWithoutAnIssuerIsNoWarning(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		vault := healthy(t)
		vault.withoutTLS()
		vault.replaceData(authConfig, "{", `{"disable_iss_validation":false,"issuer":"",`)
		got := vault.start().mustSetUp(false).evaluate("OPS-28", injection{})
		if got.Status != report.Passed || len(got.Warnings) > 0 {
			t.Errorf("want a pass without a warning:\n%s", report.Line(got))
		}
	})
}

func TestMountForAnotherClusterNeedsAReviewer(t *testing.T) {
	for settings, want := range map[string]bool{
		`"token_reviewer_jwt_set":false`:                             true,
		`"token_reviewer_jwt_set":true`:                              false,
		`"token_reviewer_jwt_set":false,"disable_local_ca_jwt":true`: false,
	} {
		inBubble(t, func(t *testing.T) {
			vault := healthy(t)
			vault.withoutTLS()
			vault.data[authConfig] = `{"kubernetes_host":"https://other.example.com",` + settings + `}`
			authCA(vault, vault.otherCA)
			got := vault.start().mustSetUp(false).evaluate("OPS-28", injection{})
			if warned := strings.Contains(strings.Join(got.Warnings, " "), "has no reviewer token"); warned != want {
				t.Errorf("%s: got the warnings %q, want one about the reviewer token: %t", settings, got.Warnings, want)
			}
		})
	}
}

func TestOmittedAuthMountsAreNamed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		vault := healthy(t)
		vault.withoutTLS()
		vault.replaceData("sys/auth", "{", `{"aws/":{"type":"aws"},"remote/":{"type":"kubernetes"},`)
		vault.data["auth/remote/config"] = `{"kubernetes_host":"https://other.example.com","token_reviewer_jwt_set":true}`
		r := vault.start().mustSetUp(false)
		for id, want := range map[string]string{
			"OPS-16": "auth/remote/", "OPS-28": "auth/remote/", "OPS-14": "the roles of auth/aws/", "ISO-12": "the roles of auth/aws/",
		} {
			got := r.evaluate(id, injection{})
			if line := report.Line(got); got.Status != report.Passed || !strings.Contains(line, "; not checked: "+want) {
				t.Errorf("want a pass that omits %s:\n%s", want, line)
			}
		}
	})
}
