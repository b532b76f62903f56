package suites

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/run"
)

// readGolden reads a file whose lines have the form "key: value".
func readGolden(t *testing.T, path string) map[string]string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	values := map[string]string{}
	for line := range strings.Lines(string(text)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
		values[key] = value
	}
	return values
}

// releasedChecks returns the checks that the golden files pin. A newer check needs no entry in them.
func releasedChecks(t *testing.T) (ids []string) {
	for _, members := range readGolden(t, "testdata/profiles.txt") {
		ids = append(ids, strings.Fields(members)...)
	}
	return ids
}

// A released check that leaves a profile weakens every certificate that names the profile, and one that joins it may add a
// fault to a scheduled run. Both must be deliberate.
func TestReleasedProfiles(t *testing.T) {
	const file = "testdata/profiles.txt"
	golden, released := readGolden(t, file), releasedChecks(t)
	profiles, err := run.Profiles()
	if err != nil || len(profiles) != len(golden) {
		t.Errorf("there are %d profiles (%v), but %s has %d", len(profiles), err, file, len(golden))
	}
	for name, members := range golden {
		got, err := run.Selected(conformance.Options{Profile: name})
		if err != nil {
			t.Error(err)
		}
		want := strings.Fields(members)
		for _, id := range slices.Concat(got, want) {
			if in := slices.Contains(got, id); slices.Contains(released, id) && in != slices.Contains(want, id) {
				t.Errorf("profile %s contains %s: %t; if that is intended, update %s", name, id, in, file)
			}
		}
	}
}

// A cluster without Chaos Mesh gets a subset of the checks, and no others.
func TestUnprivilegedIsASubsetOfAny(t *testing.T) {
	requiredChecks := func(profile string) []string {
		ids, err := run.Selected(conformance.Options{Profile: profile})
		if err != nil {
			t.Fatal(err)
		}
		return ids
	}
	all := requiredChecks("any")
	for _, id := range requiredChecks("unprivileged") {
		if !slices.Contains(all, id) {
			t.Errorf("profile unprivileged requires %s, and any does not", id)
		}
	}
	for _, id := range []string{"BOOT-01", "BOOT-08", "BOOT-09"} { // these query only Vault itself
		if !slices.Contains(all, id) {
			t.Errorf("profile any does not require %s", id)
		}
	}
}

func TestQuickInjectsThreeFaultsOnce(t *testing.T) {
	own := filepath.Join(t.TempDir(), "profiles.yaml")
	if err := os.WriteFile(own, []byte("quick: [RES-02, RES-03]"), 0o600); err != nil {
		t.Fatal(err)
	}
	for want, options := range map[string]conformance.Options{
		"REH-01×1 RES-02×1 RES-03×1 RES-05×1": {Profile: "quick"},
		"REH-01×1 RES-02×2 RES-03×3 RES-05×2": {Profile: "quick", Trials: 2},
		"RES-02×3 RES-03×3":                   {Profile: "quick", Profiles: own}, // the user's profile takes precedence
	} {
		plan, _ := planOf(t, options, "the-hardened-stack")
		var got []string
		for _, d := range plan.Disruptions {
			got = append(got, fmt.Sprintf("%s×%d", d.Check, d.Trials))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("the plan has %v, want %s", got, want)
		}
	}
}
