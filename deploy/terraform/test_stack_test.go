package terraform

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestExistingTestStackGetsThePatchAndKeepsEdits(t *testing.T) {
	modulePatch, err := FS.ReadFile("gke/test_vault_patch.yaml")
	testutil.Must(t, err)
	type entry struct{ Patch string }
	added := entry{string(modulePatch)}
	for name, c := range map[string]struct {
		patches string
		want    []entry
		warns   bool
	}{
		"as generated": {patches: "\"patches\":\n- \"patch\": |\n    cpu\n- \"patch\": \"volume\"\n",
			want: []entry{added, {"cpu\n"}, {"volume"}}},
		"reformatted": {patches: "patches: # ours\n\n# 100% needed\n  - patch: own\n", want: []entry{added, {"own"}}},
		"no patches":  {want: []entry{added}},
		"flow style":  {patches: "patches: [{patch: own}]\n", want: []entry{{"own"}}, warns: true},
	} {
		t.Run(name, func(t *testing.T) {
			const file = "out/my-project/test-stack.yaml"
			d := newWorkstation(t)
			testutil.Must(t, os.MkdirAll(filepath.Join(d.dir, filepath.Dir(file)), 0o700))
			before := c.patches + "vaultVersion: 2.0.1 # pinned\nwith:\n- chaos\n"
			d.write(file, before)
			for range 2 {
				output, _, err := d.cluster("up", requiredVariables...)
				if err != nil {
					t.Fatalf("%v: %s", err, output)
				}
				if strings.Contains(output, "cannot update the patches") != c.warns {
					t.Errorf("want a warning: %t, got:\n%s", c.warns, output)
				}
				after, err := os.ReadFile(filepath.Join(d.dir, file))
				testutil.Must(t, err)
				var settings struct{ Patches []entry }
				testutil.Must(t, yaml.Unmarshal(after, &settings))
				if !slices.Equal(settings.Patches, c.want) {
					t.Errorf("want the patches %q in:\n%s", c.want, after)
				}
				for line := range strings.Lines(before) {
					if !strings.Contains(string(after), line) {
						t.Errorf("the line %q is missing from:\n%s", line, after)
					}
				}
			}
		})
	}
}
