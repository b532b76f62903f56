package conformance

import (
	"slices"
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
	if got.Status != report.Passed || !slices.Equal(got.Warnings, []string{"no backup of vault"}) ||
		got.Sampled() != "sampled 1 of 2 tokens" || len(got.Expiries) != 1 {
		t.Errorf("result %+v", got)
	}
}
