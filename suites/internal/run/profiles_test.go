package run

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

func TestCustomProfiles(t *testing.T) {
	checks := checksNamed("ACT-01", "ACT-05", "TLS-04")
	for name, c := range map[string]struct {
		text string
		want []string // the checks that profile mine requires
		err  string
	}{
		"one":                   {`mine: [ACT-*, "!ACT-05"]`, []string{"ACT-01"}, ""},
		"no list":               {"mine: ACT-01, ACT-02", nil, "line 1: mine must be a list"},
		"a built-in name":       {"smoke: [ACT-01]", nil, "smoke is a built-in profile"},
		"an unknown check":      {"mine: [ACT-01, ACT-99]", nil, `line 1: "ACT-99" in profile mine: no check matches`},
		"any case":              {`mine: [act-*, "!act-05"]`, []string{"ACT-01"}, ""},
		"a second document":     {"other: [TLS-04]\n---\nmine: [ACT-05]", []string{"ACT-05"}, ""},
		"an unquoted exclusion": {"mine:\n- ACT-*\n- !ACT-05\n", nil, `line 3: mine[1] starts with !, which YAML reads as a tag: put it in quotes, as in "!ACT-05"`},
		"a bad glob":            {`mine: ["ACT-["]`, nil, "is not a valid pattern"},
		"a duplicate name":      {"mine: [ACT-01]\nmine: [TLS-04]", nil, "mine"},
	} {
		file := filepath.Join(t.TempDir(), "profiles.yaml")
		if err := os.WriteFile(file, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		profiles, err := loadProfiles(file, checks)
		if c.err != "" {
			if err == nil || !strings.Contains(err.Error(), c.err) || !strings.Contains(err.Error(), file) || strings.Contains(err.Error(), "\n") {
				t.Errorf("%s: %v, want one sentence with the file and %q", name, err, c.err)
			}
			continue
		}
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		got, err := requiredByProfile(profiles, "mine", checks)
		if err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%s: it requires %v (%v), want %v", name, got, err, c.want)
		}
		if _, err := requiredByProfile(profiles, "certify", checks); err != nil {
			t.Errorf("%s: the built-in profiles are gone: %v", name, err)
		}
	}
}

func TestGlobsThatSelectNothing(t *testing.T) {
	checks := checksNamed("ACT-01", "ACT-05")
	for globs, want := range map[string]string{"!ACT-05": `add "*"`, "ACT-05,!ACT-*": "excludes every check"} {
		list := strings.Split(globs, ",")
		_, ofProfile := requiredByProfile(map[string][]string{"mine": list}, "mine", checks)
		_, ofFlag := chosen(nil, list, checks)
		for _, err := range []error{ofProfile, ofFlag} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v, want %q", globs, err, want)
			}
		}
	}
}

func TestRunChecksMatchesAnyCase(t *testing.T) {
	got, err := chosen(nil, []string{"tls-01", "Act-*", "!act-05"}, checksNamed("ACT-01", "ACT-05", "TLS-01"))
	if err != nil || !slices.Equal(got, []string{"ACT-01", "TLS-01"}) {
		t.Errorf("got %v (%v)", got, err)
	}
}

func TestUnprivilegedProfilesFollowUses(t *testing.T) {
	checks := checksNamed("RES-91", "RES-92", "RES-93", "RES-94")
	checks[1].Uses, checks[2].Uses, checks[3].Uses = conformance.ChaosMesh, conformance.PrivilegedPods, conformance.KindCluster
	withCatalogue(t, checks...)
	for profile, want := range map[string]string{
		"unprivileged": "RES-91 RES-94", "cluster-unprivileged": "RES-91 RES-94", "any": "RES-91 RES-92 RES-93 RES-94", "cluster": "RES-91 RES-92 RES-93 RES-94",
	} {
		if got, err := requiredByBuiltIn(profile, checks); err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s requires %v (%v), want %s", profile, got, err, want)
		}
	}
}
