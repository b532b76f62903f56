package conformance

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestSince(t *testing.T) {
	checks := []Check{{ID: "BOOT-01"}, {ID: "BOOT-09", Since: "2.0"}}
	for vault, want := range map[string][]string{
		"1.21.1":     {"BOOT-01"},
		"2.0.0":      {"BOOT-01", "BOOT-09"},
		"2.1.3+ent":  {"BOOT-01", "BOOT-09"},
		"2.0.0-rc1":  {"BOOT-01", "BOOT-09"},
		"10.0.0+hsm": {"BOOT-01", "BOOT-09"},
	} {
		s := &session{required: []string{"BOOT-01", "BOOT-09"}}
		s.about.VaultVersion = vault
		if err := s.dropInapplicable(checks); err != nil || !slices.Equal(s.required, want) {
			t.Errorf("Vault %s: required checks are %v (error %v), want %v", vault, s.required, err, want)
		}
	}
	for vault, want := range map[string]bool{"1.18.15": false, "1.19.0": true, "1.19.0+ent": true, "1.21.1": true} {
		if got, err := (Check{Since: "1.19"}).appliesTo(vault); err != nil || got != want {
			t.Errorf("a check for Vault 1.19 applies to %s: %t (%v), want %t", vault, got, err, want)
		}
	}
	s := &session{required: []string{"BOOT-09"}}
	s.about.VaultVersion = "unknown"
	if err := s.dropInapplicable(checks); err == nil {
		t.Error("an invalid version caused no error")
	}
	s.about.VaultVersion = ""
	if err := s.dropInapplicable(checks); err == nil || !strings.Contains(err.Error(), "no Vault pod reported its version") {
		t.Errorf("if no pod responds, the error is %v", err)
	}
}

func TestAdviceNamesTheChartOfTheProduct(t *testing.T) {
	for product, want := range map[string]string{target.ProductOpenBao: "set it in OpenBao's chart", target.ProductVault: "set it in HashiCorp's chart"} {
		r := &Case{Traits: target.Traits{Product: product}}
		if got := r.result(errors.New("set it in HashiCorp's chart"), 0).Reason; got != want {
			t.Errorf("%s: got the reason %q", product, got)
		}
	}
}
