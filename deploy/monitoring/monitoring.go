// Package monitoring embeds the alert rules and Prometheus scrape configuration for the hardened stack. The deployer
// does not apply them; operators pick the files that fit their Prometheus.
// Not intended for use outside vaultproof.
package monitoring

import (
	"embed"
	"fmt"

	"sigs.k8s.io/yaml"
)

// FS holds the files of this directory. Those for Google's managed Prometheus are in gke.
//
//go:embed *.yaml gke
var FS embed.FS

// The files in FS.
const (
	// RulesFile is the source of the rules, in plain Prometheus format.
	RulesFile = "rules.yaml"
	// NightlyRulesFile has the rules on the results of nightly runs.
	NightlyRulesFile = "nightly-rules.yaml"
)

// Rules returns the rules in the form of a Prometheus rule file.
func Rules() ([]byte, error) { return FS.ReadFile(RulesFile) }

// header marks the generated files.
const header = "# Generated from rules.yaml by go generate. Do not edit.\n"

//go:generate go test . -run TestPrometheusRuleIsMadeFromTheRules -update

// PrometheusRule returns the same rules as an object of the Prometheus operator.
func PrometheusRule() ([]byte, error) {
	return ruleObject("monitoring.coreos.com/v1", "PrometheusRule")
}

func ruleObject(apiVersion, kind string) ([]byte, error) {
	rules, err := Rules()
	if err != nil {
		return nil, fmt.Errorf("reading the rules: %w", err)
	}
	var spec map[string]any
	if err := yaml.UnmarshalStrict(rules, &spec); err != nil {
		return nil, fmt.Errorf("parsing %s: %w", RulesFile, err)
	}
	object, err := yaml.Marshal(map[string]any{
		"apiVersion": apiVersion,
		"kind":       kind,
		"metadata": map[string]any{
			"name":      "vaultproof",
			"namespace": "vault",
			"labels": map[string]any{
				"app.kubernetes.io/name":       "vault",
				"app.kubernetes.io/managed-by": "vaultproof",
			},
		},
		"spec": spec,
	})
	if err != nil {
		return nil, fmt.Errorf("encoding the rules as %s: %w", kind, err)
	}
	return append([]byte(header), object...), nil
}
