package run

import (
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

func TestSince(t *testing.T) {
	checks := []conformance.Check{{ID: "BOOT-01"}, {ID: "BOOT-09", Since: "2.0"}}
	for vault, want := range map[string][]string{
		"1.21.1":     {"BOOT-01"},
		"2.0.0":      {"BOOT-01", "BOOT-09"},
		"2.1.3+ent":  {"BOOT-01", "BOOT-09"},
		"2.0.0-rc1":  {"BOOT-01", "BOOT-09"},
		"10.0.0+hsm": {"BOOT-01", "BOOT-09"},
	} {
		s := given{required: []string{"BOOT-01", "BOOT-09"}}.runner()
		s.plan.version = vault
		if err := s.inspector.dropInapplicable(checks); err != nil || !slices.Equal(s.plan.required, want) {
			t.Errorf("Vault %s: required checks are %v (error %v), want %v", vault, s.plan.required, err, want)
		}
	}
	for vault, want := range map[string]bool{"1.18.15": false, "1.19.0": true, "1.19.0+ent": true, "1.21.1": true} {
		if got, err := appliesTo(conformance.Check{Since: "1.19"}, vault); err != nil || got != want {
			t.Errorf("a check for Vault 1.19 applies to %s: %t (%v), want %t", vault, got, err, want)
		}
	}
	s := given{required: []string{"BOOT-09"}}.runner()
	s.plan.version = "unknown"
	if err := s.inspector.dropInapplicable(checks); err == nil {
		t.Error("an invalid version caused no error")
	}
	s.plan.version = ""
	if err := s.inspector.dropInapplicable(checks); err == nil || !strings.Contains(err.Error(), "no Vault pod reported its version") {
		t.Errorf("if no pod responds, the error is %v", err)
	}
}
