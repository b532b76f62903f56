package conformance

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestFailedRequestIsNeverAPass(t *testing.T) {
	r := &Case{}
	for name, c := range map[string]struct {
		returned error
		want     report.Status
	}{
		"passed":         {nil, report.Inconclusive},
		"not applicable": {r.NotApplicable("no roles"), report.Inconclusive},
		"skipped":        {r.Skip("no shell"), report.Inconclusive},
		"failed":         {errors.New("an open role"), report.Failed},
	} {
		for _, cause := range []error{context.DeadlineExceeded, target.ErrNoCustody} {
			r.warnings = nil
			r.Unchecked("the roles", cause)
			got := r.result(r.conclude(c.returned), 0)
			if text := got.Reason + strings.Join(got.Warnings, ""); got.Status != c.want || got.Inapplicable || !strings.Contains(text, "cannot check the roles: "+cause.Error()) {
				t.Errorf("%s after %v: got %+v, want %s with the cause", name, cause, got, c.want)
			}
		}
	}
	r.Unchecked("the roles", nil)
	if r.conclude(nil) != nil {
		t.Error("an attempt without a failed request does not pass")
	}
}
