package conformance

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/onsi/ginkgo/v2"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestAuditSelectsOnlyChecksThatRead(t *testing.T) {
	withCatalogue(t, []Check{
		{ID: "BOOT-08"}, {ID: "OWN-01", Manner: ReadOnly}, {ID: "OWN-02", Manner: OwnPods}, {ID: "OWN-03"},
		{ID: "OWN-04", Manner: ReadOnly, Needs: NeedBootstrap},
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
		if !slices.Equal(s.selected, strings.Fields(c.selected)) || audit != c.audit || (err == nil) != (c.refusal == "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
			t.Errorf("%s: selected %v, read-only %t, error %v; want %s, %t, %q", name, s.selected, audit, err, c.selected, c.audit, c.refusal)
		}
	}
	if _, err := (&session{opts: Options{Profile: "audit", Unseal: true}}).isAudit(); !strings.Contains(fmt.Sprint(err), "remove --unseal") {
		t.Errorf("--unseal: got %v, want a refusal", err)
	}
}

func TestAuditExcusesOnlyMissingAccess(t *testing.T) {
	r := &Case{Target: &target.Target{}}
	forbidden := apierrors.NewForbidden(schema.GroupResource{Resource: "secrets"}, "vault-tls", errors.New("no role"))
	for err, want := range map[error]bool{
		r.Skip("no exec"):                         true,
		r.CannotTell(forbidden):                   true,
		r.CannotTell(target.ErrReadOnly):          true,
		r.Inconclusive("no pod responds"):         false,
		errors.New("a defect"):                    false,
		fmt.Errorf("not admitted: %w", forbidden): false,
	} {
		if got := outOfReach(err); got != want {
			t.Errorf("%v: out of reach %t, want %t", err, got, want)
		}
	}
	skip := r.Skip("no exec")
	if err := withinAudit(func(ginkgo.SpecContext, *Case) error { return skip })(nil, r); !errors.Is(err, skip) || len(r.warnings) > 0 {
		t.Errorf("another profile: got %v with the warnings %q, want the check to stay skipped", err, r.warnings)
	}
}
