package conformance

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"

	"github.com/hashicorp/vault/api"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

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
		"exec":                        {outcome.MissingPermission{Verb: "create", Resource: "pods", Subresource: "exec"}, true},
		"a proxy":                     {outcome.MissingPermission{Verb: "get", Resource: "pods", Subresource: "proxy"}, true},
		"a write":                     {target.ErrReadOnly, true},
		"a child namespace":           {ErrChildNamespace, true},
		"a port-forward to Traefik":   {rbacError("create", "pods/portforward", "ingress"), true},
		"a port-forward to Vault":     {rbacError("create", "pods/portforward", "vault"), false},
		"pods":                        {rbacError("list", "pods", "vault"), false},
		"ConfigMaps":                  {rbacError("get", "configmaps", "vault"), false},
		"access reviews":              {outcome.MissingPermission{Verb: "create", Group: "authorization.k8s.io", Resource: "subjectaccessreviews"}, false},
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
			r := &Case{Target: &target.Target{Namespace: "vault"}, host: Host{Audit: audit}}
			r.Unchecked("a part", c.err)
			if got := r.result(r.conclude(r.conclude(nil)), 0); got.Status != part || part == report.Passed && (len(got.Excused) != 1 || len(got.Warnings) != 1) {
				t.Errorf("%s denies a part, audit %t: got %+v, want %s", name, audit, got, part)
			}
			r = &Case{Target: r.Target, host: Host{Audit: audit}}
			if got := r.result(r.conclude(r.ObservationError(c.err)), 0); got.Status != whole || got.Inapplicable != (whole == report.Skipped) || got.Inapplicable != (len(got.Excused) == 1) {
				t.Errorf("%s stops the check, audit %t: got %+v, want %s", name, audit, got, whole)
			}
		}
	}
}

func TestAuditKeepsOtherResults(t *testing.T) {
	r := &Case{Target: &target.Target{}, host: Host{Audit: true}}
	for _, err := range []error{r.Skip("no reason to excuse"), fmt.Errorf("not admitted: %w", rbacError("create", "pods", "vault"))} {
		if got := r.conclude(err); !errors.Is(got, err) {
			t.Errorf("got %v, want %v", got, err)
		}
	}
	for _, r.host.Audit = range []bool{true, false} {
		if got := r.result(r.Undecidable("one zone"), 0); got.Status != report.Skipped || got.Inapplicable != r.host.Audit {
			t.Errorf("undecidable, audit %t: got %+v", r.host.Audit, got)
		}
	}
}
