//go:build e2e

package e2e

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/fixtures/harness"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/thirdparty/reports"
)

// TestReports reproduces problems that operators have reported. The suites must name each cause.
func TestReports(t *testing.T) {
	config := prepare(t)
	for _, s := range reports.Scenes {
		if selection(*setups).includes(reported, reported+"/"+s.Name) {
			t.Run(s.Name, func(t *testing.T) { testScene(t, config, s) })
		}
	}
}

func testScene(t *testing.T, config *rest.Config, s reports.Scene) {
	if !s.Alone {
		t.Parallel()
	}
	lab, err := s.Install(t.Context(), config)
	harness.Must(t, err)
	harness.Cleanup(t, lab.Remove)
	if s.Compared() {
		if err := s.Sound(runChecks(t, lab, s, "before", without(s.Checks(), s.Blocked()...)), common); err != nil {
			t.Error(err)
		}
	}
	harness.Must(t, s.Provoke(t.Context(), lab))
	before, err := lab.Instances(t.Context())
	harness.Must(t, err)
	if err := s.Told(runChecks(t, lab, s, "after", without(s.Checks(), s.Unselected))); err != nil {
		t.Error(err)
	}
	if len(s.Blocked()) > 0 {
		if after, err := lab.Instances(t.Context()); err != nil || len(before) == 0 || !maps.Equal(before, after) {
			t.Errorf("a restart gate failed, but the pods changed from %q to %q (%v)", before, after, err)
		}
	}
}

func without(ids []string, omitted ...string) []string {
	return slices.DeleteFunc(ids, func(id string) bool { return slices.Contains(omitted, id) })
}

// runChecks runs the checks of a scene.
func runChecks(t *testing.T, lab *reports.Lab, s reports.Scene, when string, checks []string) *report.Report {
	t.Helper()
	dir := t.TempDir()
	lab.Told.TokenFile = "token"
	targetFile, err := lab.Told.YAML()
	harness.Must(t, err)
	file := filepath.Join(dir, "vault.yaml")
	for path, text := range map[string]string{filepath.Join(dir, "token"): lab.Token, file: string(targetFile)} {
		harness.Must(t, os.WriteFile(path, []byte(text), 0o600))
	}
	artifacts := harness.Reports(t, reported, s.Name, when)
	r := certify(t, artifacts, file, "--run-checks", strings.Join(checks, ",")).Run().Report(artifacts)
	for _, c := range r.Checks {
		if slices.Contains(s.Checks(), c.ID) {
			t.Logf("%s, %s: %s in %.1f s: %s %q", when, c.ID, c.Status, c.Seconds, c.Reason, c.Warnings)
		}
	}
	return r
}
