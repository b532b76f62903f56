package conformance

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/vault/api"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestAuditSelectsOnlyChecksThatRead(t *testing.T) {
	withCatalogue(t, []Check{
		{ID: "BOOT-08", Profiles: ProfileAudit}, {ID: "OWN-01", Concurrency: ReadOnly}, {ID: "OWN-02", Concurrency: OwnPods}, {ID: "OWN-03"},
		{ID: "OWN-04", Concurrency: ReadOnly, Needs: NeedBootstrap},
	}...)
	profiles := func(text string) string {
		path := filepath.Join(t.TempDir(), "profiles.yaml")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	for name, c := range map[string]struct {
		opts     Options
		selected string
		audit    bool
		refusal  string
	}{
		"built in":           {Options{Profile: "audit"}, "BOOT-08 OWN-01", true, ""},
		"included":           {Options{Profile: "mine", Profiles: profiles(`mine: [audit, "!BOOT-08"]`)}, "OWN-01", true, ""},
		"replaced":           {Options{Profile: "audit", Profiles: profiles(`audit: [OWN-03]`)}, "OWN-03", false, ""},
		"with a test pod":    {Options{Profile: "audit", RunChecks: []string{"OWN-0[12]"}}, "OWN-01 OWN-02", true, "cannot run OWN-02:"},
		"included with more": {Options{Profile: "mine", Profiles: profiles(`mine: [audit, OWN-03]`)}, "BOOT-08 OWN-01 OWN-03", true, "cannot run OWN-03:"},
	} {
		s := &session{opts: c.opts}
		if err := s.readOptions(); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		audit, err := s.isAudit()
		if !slices.Equal(s.selected, strings.Fields(c.selected)) {
			t.Errorf("%s: selected %v, want %s", name, s.selected, c.selected)
		}
		if audit != c.audit {
			t.Errorf("%s: read-only is %t, want %t", name, audit, c.audit)
		}
		if (err == nil) != (c.refusal == "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
			t.Errorf("%s: got error %v, want %q", name, err, c.refusal)
		}
	}
	if _, err := (&session{opts: Options{Profile: "audit", Unseal: true}}).isAudit(); !strings.Contains(fmt.Sprint(err), "remove --unseal") {
		t.Errorf("--unseal: got %v, want a refusal", err)
	}
}

// rbacError is the API server's response to a request that RBAC denies.
func rbacError(verb, resource, namespace string) error {
	return apierrors.NewForbidden(schema.GroupResource{Resource: resource}, "", fmt.Errorf(`User "auditor" cannot %s resource %q in API group "" in the namespace %q`, verb, resource, namespace))
}

func TestAuditExcusesOnlyWhatItsRoleLacks(t *testing.T) {
	secrets := rbacError("get", "secrets", "vault")
	noToken := fmt.Errorf("%w: %w", target.ErrNoPrivilege, target.ErrNoCustody)
	for name, c := range map[string]struct {
		err     error
		excused bool
	}{
		"Secrets":                     {secrets, true},
		"a dry run":                   {rbacError("create", "pods", "vault"), true},
		"exec":                        {missingPermission{Verb: "create", Resource: "pods", Subresource: "exec"}, true},
		"a proxy":                     {missingPermission{Verb: "get", Resource: "pods", Subresource: "proxy"}, true},
		"a write":                     {target.ErrReadOnly, true},
		"a child namespace":           {ErrChildNamespace, true},
		"a port-forward to Traefik":   {rbacError("create", "pods/portforward", "ingress"), true},
		"a port-forward to Vault":     {rbacError("create", "pods/portforward", "vault"), false},
		"pods":                        {rbacError("list", "pods", "vault"), false},
		"ConfigMaps":                  {rbacError("get", "configmaps", "vault"), false},
		"access reviews":              {missingPermission{Verb: "create", Group: "authorization.k8s.io", Resource: "subjectaccessreviews"}, false},
		"a Vault token without reads": {&api.ResponseError{StatusCode: http.StatusForbidden}, false},
		"no Vault token":              {noToken, false},
		"a timeout":                   {context.DeadlineExceeded, false},
		"Secrets and a timeout":       {errors.Join(secrets, context.DeadlineExceeded), false},
	} {
		for _, audit := range []bool{true, false} {
			part, whole := report.Inconclusive, report.Inconclusive
			if audit && c.excused {
				part, whole = report.Passed, report.Skipped
			}
			r := &Case{Target: &target.Target{Namespace: "vault"}, audit: audit}
			r.Unchecked("a part", c.err)
			if got := r.result(r.conclude(r.conclude(nil)), 0); got.Status != part || part == report.Passed && (len(got.Excused) != 1 || len(got.Warnings) != 1) {
				t.Errorf("%s denies a part, audit %t: got %+v, want %s", name, audit, got, part)
			}
			r = &Case{Target: r.Target, audit: audit}
			if got := r.result(r.conclude(r.ObservationError(c.err)), 0); got.Status != whole || got.Inapplicable != (whole == report.Skipped) || got.Inapplicable != (len(got.Excused) == 1) {
				t.Errorf("%s stops the check, audit %t: got %+v, want %s", name, audit, got, whole)
			}
		}
	}
}

func TestAuditKeepsOtherResults(t *testing.T) {
	r := &Case{Target: &target.Target{}, audit: true}
	for _, err := range []error{r.Skip("no reason to excuse"), fmt.Errorf("not admitted: %w", rbacError("create", "pods", "vault"))} {
		if got := r.conclude(err); !errors.Is(got, err) {
			t.Errorf("got %v, want %v", got, err)
		}
	}
	for _, r.audit = range []bool{true, false} {
		if got := r.result(r.Undecidable("one zone"), 0); got.Status != report.Skipped || got.Inapplicable != r.audit {
			t.Errorf("undecidable, audit %t: got %+v", r.audit, got)
		}
	}
}
