//go:build e2e

package chart

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
	chartutil "helm.sh/helm/v4/pkg/chart/v2/util"
	"sigs.k8s.io/yaml"

	_ "github.com/vaultproof/vaultproof/suites" // registers the checks
	"github.com/vaultproof/vaultproof/suites/internal/cli"
	"github.com/vaultproof/vaultproof/suites/internal/lint"
	"github.com/vaultproof/vaultproof/suites/internal/lint/helmchart"
)

const hardened = "../../../../deploy/chart/"

var checkout = os.Getenv("VAULT_CHART")

func TestChart(t *testing.T) {
	const source = "https://github.com/hashicorp/vault-helm"
	metadata, err := chartutil.LoadChartfile(filepath.Join(checkout, "Chart.yaml"))
	if err != nil || !slices.Contains(metadata.Sources, source) {
		t.Fatalf("VAULT_CHART is %q: set it to the absolute path of a checkout of %s", checkout, source)
	}
	t.Run("hardened values have no finding", func(t *testing.T) {
		NewWithT(t).Expect(causes(runLint(t, hardened+"values.yaml", hardened+"objects.yaml"))).To(BeEmpty())
	})
	t.Run("HashiCorp's TLS setup fails as the README states", func(t *testing.T) {
		NewWithT(t).Expect(causes(runLint(t, files(t, setups["TLS"].files...)...))).To(ConsistOf(
			"ACT-03 service-publishes-unready-pods", "ISO-01 no-node-pool", "ISO-03 no-zone-spread",
			"ISO-04 pod-not-restricted", "ISO-05 no-network-policy", "ISO-06 no-network-policy",
			"ISO-07 excessive-rbac-permissions", "ISO-09 pdb-keeps-unhealthy-pods", "OPS-19 manual-unseal",
			"TLS-08 verification-skipped", "OPS-21", "OPS-26", "OPS-29"))
	})
	t.Run("each hardened value takes effect", testEffectOfValues)
	t.Run("fixes", testFixes)
}

// testEffectOfValues changes one value at a time, because lint tests only the values that look unused.
func testEffectOfValues(t *testing.T) {
	g := NewWithT(t)
	var values map[string]any
	g.Expect(yaml.Unmarshal([]byte(read(t, hardened+"values.yaml")), &values)).To(Succeed())
	render := func() (objects []any) {
		text, err := json.Marshal(values)
		g.Expect(err).NotTo(HaveOccurred())
		set, err := helmchart.Read(t.Context(), nil, helmchart.Options{Chart: checkout}, files(t, string(text))...)
		g.Expect(err).NotTo(HaveOccurred())
		for _, o := range set.Objects {
			objects = append(objects, o.Object)
		}
		return objects
	}
	original := render()
	var visit func(path string, section map[string]any)
	visit = func(path string, section map[string]any) {
		for key, value := range section {
			switch value := value.(type) {
			case map[string]any:
				visit(path+key+".", value)
				continue
			case bool:
				section[key] = !value
			case float64:
				section[key] = value + 1
			case string:
				section[key] = "1" + value
			default:
				delete(section, key)
			}
			g.Expect(render()).NotTo(Equal(original), "the chart ignores %s%s", path, key)
			section[key] = value
		}
	}
	visit("", values)
}

func runLint(t *testing.T, args ...string) (result lint.Result) {
	t.Helper()
	var stdout, stderr bytes.Buffer
	err := cli.Run(t.Context(), append([]string{"lint", "-o", "json", "--chart", checkout}, args...), &stdout, &stderr)
	NewWithT(t).Expect(json.Unmarshal(stdout.Bytes(), &result)).To(Succeed(), "lint returned: %v", err)
	return result
}

func findings(result lint.Result) (all []lint.Finding) {
	for _, f := range result.Findings {
		all = append(append(all, f), f.Related...)
	}
	return all
}

// causes returns each distinct "CHECK cause", without the instance after a slash. Advice has only the check.
func causes(result lint.Result) (all []string) {
	for _, f := range findings(result) {
		kind, _, _ := strings.Cut(f.Cause, "/")
		all = append(all, strings.TrimSpace(f.Check+" "+kind))
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// files writes each text that is not empty to a file, and returns the paths.
func files(t *testing.T, texts ...string) (paths []string) {
	for _, text := range texts {
		if text != "" {
			paths = append(paths, filepath.Join(t.TempDir(), "values.yaml"))
			NewWithT(t).Expect(os.WriteFile(paths[len(paths)-1], []byte(text), 0o600)).To(Succeed())
		}
	}
	return paths
}

func read(t *testing.T, path string) string {
	data, err := os.ReadFile(path)
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	return string(data)
}
