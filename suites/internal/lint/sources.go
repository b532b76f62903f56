package lint

import (
	"slices"

	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
	"github.com/vaultproof/vaultproof/pkg/report"
	runner "github.com/vaultproof/vaultproof/suites/internal/run"
)

// configChecks are the checks that Vault's configuration decides without the objects that an operator creates.
var configChecks = []string{"BOOT-01", "BOOT-09", "ISO-11", "ISO-13", "OPS-05", "OPS-08", "OPS-10", "OPS-11", "OPS-18", "OPS-21", "TLS-05", "TLS-06"}

const operatorNote = "Only the configuration in the bank-vaults resource was checked. To check what the operator creates from it, pass the output of kubectl --context CONTEXT get all,configmap,pdb,networkpolicy,ingress -o yaml"

// limitToConfig skips the other checks if the workload was derived from an operator's resource.
func limitToConfig(vault manifest.Vault, results []runner.StaticResult) {
	for i, r := range results {
		if vault.Derived() && !slices.Contains(configChecks, r.ID) {
			results[i] = runner.StaticResult{ID: r.ID, Level: r.Level, Assertion: r.Assertion, Status: report.Skipped}
		}
	}
}

// sourceNotes describes how the manifests were made from the input.
func sourceNotes(set *manifest.Set, vault manifest.Vault) (notes []string) {
	if vault.Derived() {
		notes = append(notes, operatorNote)
	}
	for _, note := range set.Notes {
		notes = append(notes, plain(note))
	}
	return notes
}

// pointToValues replaces the lines of objects that were rendered from a chart by those of their values.
func (r *Result) pointToValues(set *manifest.Set) {
	if set.Origin == nil {
		return
	}
	r.Vault.File, r.Vault.Line = set.Origin(r.Vault.File, r.Vault.Line)
	pointToValues(set, r.Findings)
}

func pointToValues(set *manifest.Set, findings []Finding) {
	for i := range findings {
		f := &findings[i]
		f.File, f.Line = set.Origin(f.File, f.Line)
		pointToValues(set, f.Related)
	}
}
