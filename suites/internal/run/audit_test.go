package run

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

func TestAuditSelectsOnlyChecksThatRead(t *testing.T) {
	withCatalogue(t, []conformance.Check{
		{ID: "BOOT-08", Profiles: conformance.ProfileAudit}, {ID: "OWN-01", Concurrency: conformance.ReadOnly}, {ID: "OWN-02", Concurrency: conformance.OwnPods}, {ID: "OWN-03"},
		{ID: "OWN-04", Concurrency: conformance.ReadOnly, Needs: conformance.NeedBootstrap},
	}...)
	profiles := func(text string) string {
		path := filepath.Join(t.TempDir(), "profiles.yaml")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	for name, c := range map[string]struct {
		opts     conformance.Options
		selected string
		audit    bool
		refusal  string
	}{
		"built in":           {conformance.Options{Profile: "audit"}, "BOOT-08 OWN-01", true, ""},
		"included":           {conformance.Options{Profile: "mine", Profiles: profiles(`mine: [audit, "!BOOT-08"]`)}, "OWN-01", true, ""},
		"replaced":           {conformance.Options{Profile: "audit", Profiles: profiles(`audit: [OWN-03]`)}, "OWN-03", false, ""},
		"with a test pod":    {conformance.Options{Profile: "audit", RunChecks: []string{"OWN-0[12]"}}, "OWN-01 OWN-02", true, "cannot run OWN-02:"},
		"included with more": {conformance.Options{Profile: "mine", Profiles: profiles(`mine: [audit, OWN-03]`)}, "BOOT-08 OWN-01 OWN-03", true, "cannot run OWN-03:"},
	} {
		plan, err := newPlanner(c.opts)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		audit, err := plan.isAudit()
		if !slices.Equal(plan.selected, strings.Fields(c.selected)) {
			t.Errorf("%s: selected %v, want %s", name, plan.selected, c.selected)
		}
		if audit != c.audit {
			t.Errorf("%s: read-only is %t, want %t", name, audit, c.audit)
		}
		if (err == nil) != (c.refusal == "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
			t.Errorf("%s: got error %v, want %q", name, err, c.refusal)
		}
	}
	_, err := given{opts: conformance.Options{Profile: "audit", Unseal: true}}.runner().plan.isAudit()
	if !strings.Contains(fmt.Sprint(err), "remove --unseal") {
		t.Errorf("--unseal: got %v, want a refusal", err)
	}
}

// rbacError is the API server's response to a request that RBAC denies.
func rbacError(verb, resource, namespace string) error {
	return apierrors.NewForbidden(schema.GroupResource{Resource: resource}, "", fmt.Errorf(`User "auditor" cannot %s resource %q in API group "" in the namespace %q`, verb, resource, namespace))
}
