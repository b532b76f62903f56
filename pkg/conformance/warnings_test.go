package conformance

import (
	"slices"
	"strings"
	"testing"

	"github.com/onsi/gomega"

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

func TestWarningsAreClassified(t *testing.T) {
	r := &Case{Check: Check{ID: "OWN-01", Remediation: Remediation{Risk: RiskOutage, Fix: "Fix the check."}}}
	r.Warn("a is slow: replace it")
	r.WarnOf(Cause{ID: "no-b", Risk: RiskData, Problem: "There is no b", Fix: "Add b."}, "b is missing")
	r.WarnOf(Cause{ID: "old-c"}, "c is old")
	r.NotTested("d cannot be read")
	gomega.NewWithT(t).Expect(r.result(nil, 0).TypedWarnings()).To(gomega.Equal([]report.Warning{
		{Check: "OWN-01", Text: "a is slow: replace it", Advice: &report.Advice{Rank: 2}},
		{Check: "OWN-01", Text: "b is missing", Cause: "no-b", Advice: &report.Advice{Rank: 1, Problem: "There is no b", Fix: "Add b."}},
		{Check: "OWN-01", Text: "c is old", Cause: "old-c", Advice: &report.Advice{Rank: 2, Fix: "Fix the check."}},
		{Check: "OWN-01", Text: "d cannot be read", NotTested: true},
	}))
}

func TestWarningsQualifyTheTitleOfAPass(t *testing.T) {
	risk := func(r *Case) { r.Warn("b is slow") }
	limit := func(r *Case) { r.NotTested("b cannot be read") }
	unrelated := func(r *Case) { r.WarnOf(Cause{KeepsTitle: true}, "c is missing") }
	narrow := func(r *Case) { r.PassesAs("a works") }
	for name, c := range map[string]struct {
		steps []func(*Case)
		want  string
	}{
		"no warning":                   {},
		"a risk":                       {[]func(*Case){risk}, "a and b work, apart from the warnings"},
		"a limit of the run":           {[]func(*Case){limit}, "a and b work, as far as the run could test"},
		"another subject":              {[]func(*Case){unrelated}, ""},
		"another subject and a risk":   {[]func(*Case){unrelated, risk}, "a and b work, apart from the warnings"},
		"a narrower title and a limit": {[]func(*Case){narrow, limit}, "a works"},
		"a narrower title and a risk":  {[]func(*Case){narrow, risk}, "a works, apart from the warnings"},
	} {
		r := &Case{Check: Check{ID: "OWN-01", Title: "a and b work"}}
		for _, step := range c.steps {
			step(r)
		}
		if got := r.result(nil, 0).Verified; got != c.want {
			t.Errorf("%s: the check passes as %q, want %q", name, got, c.want)
		}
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
