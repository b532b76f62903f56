package restart

import (
	"errors"
	"slices"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

func TestNextRestartFinding(t *testing.T) {
	missing := assess.Defect{Topic: nextstart.MissingObjects, Where: "Secret vault/seal", What: "does not exist"}
	wrongKey := assess.Defect{Topic: nextstart.TLS, Where: "Secret vault/tls", What: "wrong key"}
	for name, c := range map[string]struct {
		defects     []assess.Defect
		withOPS19   bool
		want, cause string
	}{
		"no defect":              {},
		"OPS-19 reports it":      {[]assess.Defect{missing}, true, "Secret vault/seal: does not exist", "OPS-19"},
		"OPS-19 does not run":    {[]assess.Defect{missing}, false, "Secret vault/seal: does not exist", ""},
		"OPS-19 reports a part":  {[]assess.Defect{missing, wrongKey}, true, "Secret vault/tls: wrong key", ""},
		"two defects of its own": {[]assess.Defect{missing, wrongKey}, false, "Secret vault/seal: does not exist; Secret vault/tls: wrong key", ""},
	} {
		var got string
		var blocked report.BlockedError
		if err := nextRestartFinding(c.defects, func(string) bool { return c.withOPS19 }); err != nil {
			got, _ = err.Error(), errors.As(err, &blocked)
		}
		if got != c.want || blocked.By != c.cause || blocked.NotRun {
			t.Errorf("%s: got %q, caused by %q; want %q, caused by %q", name, got, blocked.By, c.want, c.cause)
		}
	}
}

func TestNextRestartGapsAreWarningsUnlessARequestFailed(t *testing.T) {
	timeout := errors.New("timeout")
	got := groupGaps(assess.Result{Warnings: []string{"drift"}, Gaps: []assess.Gap{
		{What: "the seal", Why: "timeout", Err: timeout}, {What: "the TLS files", Why: "a CSI volume"}, {What: "the storage", Why: "timeout", Err: timeout},
	}})
	if want := []string{"drift", "could not check the TLS files: a CSI volume"}; !slices.Equal(got.Warnings, want) {
		t.Errorf("got the warnings %q, want %q", got.Warnings, want)
	}
	if want := []assess.Gap{{What: "the seal, the storage", Err: timeout}}; !slices.Equal(got.Gaps, want) {
		t.Errorf("got the gaps %v, want %v", got.Gaps, want)
	}
}
