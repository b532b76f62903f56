package lint

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// The tutorial relies on lint to explain why its Vault does not fail over.
func TestTutorialFindingAndFix(t *testing.T) {
	raw, err := os.ReadFile("../../examples/tutorial/vault.yaml")
	if err != nil {
		t.Fatal(err)
	}
	isRBAC := func(f Finding) bool { return f.Check == "ISO-07" }
	if findings := run(t, string(raw), Options{}).Findings; !slices.ContainsFunc(findings, isRBAC) {
		t.Errorf("want a finding of ISO-07, got:%s", describe(findings))
	}
	fixed := strings.Replace(string(raw), "[vault-0]", "[vault-0, vault-1, vault-2]", 1)
	if findings := run(t, fixed, Options{}).Findings; slices.ContainsFunc(findings, isRBAC) {
		t.Errorf("want no finding of ISO-07 after the fix, got:%s", describe(findings))
	}
}
