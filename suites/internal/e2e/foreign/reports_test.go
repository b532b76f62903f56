//go:build e2e

package e2e

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/fixtures/suite"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/thirdparty/reports"
)

// TestReports reproduces problems that operators have reported. The suites must name each cause.
func TestReports(t *testing.T) {
	config, _ := prepare(t)
	config.QPS, config.Burst = 50, 100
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
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
		defer cancel()
		if err := lab.Remove(ctx); err != nil {
			t.Errorf("removing the Vault of scenario %s: %v", s.Name, err)
		}
	})
	if s.Compared() {
		if err := s.Sound(runChecks(t, lab, s, "before", without(s.Checks(), s.Blocked()...)), common); err != nil {
			t.Error(err)
		}
	}
	if err := s.Provoke(t.Context(), lab); err != nil {
		t.Fatal(err)
	}
	before, err := lab.Instances(t.Context())
	must(t, err)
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
	runs := *artifacts
	if runs == "" {
		runs = dir
	}
	lab.Told.TokenFile = "token"
	targetFile, err := lab.Told.YAML()
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "vault.yaml")
	for path, text := range map[string]string{filepath.Join(dir, "token"): lab.Token, file: string(targetFile)} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	binary := suite.Binary{Path: *suites, Kubeconfig: kubeconfig(), Artifacts: filepath.Join(runs, reported, s.Name, when)}
	r, err := binary.Run(t.Context(), append([]string{
		"-target", file, "-profile", "any", "-trials", "1", "-cluster-name", *clusterName, "-run-checks", strings.Join(checks, ","),
	}, strings.Fields(*more)...)...)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range r.Checks {
		if slices.Contains(s.Checks(), c.ID) {
			t.Logf("%s, %s: %s in %.1f s: %s %q", when, c.ID, c.Status, c.Seconds, c.Reason, c.Warnings)
		}
	}
	return r
}
