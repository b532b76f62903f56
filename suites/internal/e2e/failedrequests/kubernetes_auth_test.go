package failedrequests

import (
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/report"
)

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
			report.Passed, "not checked: the namespace selectors of auth/kubernetes/role/web",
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
