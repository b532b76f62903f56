package conformance

import (
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/report"
)

func TestWarningsAndCoverageReachTheResult(t *testing.T) {
	r := &Case{}
	r.Warn("no backup of %s", "vault")
	r.Warn("no backup of %s", "vault")
	r.Cover(report.Coverage{What: "mounts", Checked: 3, Total: 3})
	r.Cover(report.Coverage{What: "tokens", Checked: 1, Total: 2})
	r.Expires(report.Expiry{Kind: "token", Name: "ci"})
	got := r.result(nil, 0)
	if got.Status != report.Passed {
		t.Errorf("got %s, want a pass", got.Status)
	}
	if !slices.Equal(got.Warnings, []string{"no backup of vault"}) {
		t.Errorf("got warnings %q, want one about the backup", got.Warnings)
	}
	if got.Sampled() != "sampled 1 of 2 tokens" {
		t.Errorf("got coverage %q, want 1 of 2 tokens", got.Sampled())
	}
	if len(got.Expiries) != 1 {
		t.Errorf("got %d expiries, want 1", len(got.Expiries))
	}
}

func TestNarrowerTitleAppliesOnlyToAPass(t *testing.T) {
	r := &Case{Check: Check{ID: "OWN-01", Title: "a and b work"}}
	r.PassesAs("a works")
	r.Omit("b, which does not exist")
	r.Omit("b, which does not exist")
	if line := report.Line(r.result(nil, 0)); !strings.HasSuffix(line, "  a works; not checked: b, which does not exist") {
		t.Errorf("got the line %q, want the narrower title and one omission", line)
	}
	if got := r.result(r.Inconclusive("a does not respond"), 0); got.Verified != "" {
		t.Errorf("an inconclusive check has verified %q, want nothing", got.Verified)
	}
}
