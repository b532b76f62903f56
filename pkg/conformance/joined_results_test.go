package conformance

import (
	"errors"
	"fmt"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestTheStrongestJoinedResultWins(t *testing.T) {
	r := &Case{}
	defect, absent, unknown := errors.New("defect"), r.NotApplicable("absent"), r.Inconclusive("unknown")
	for name, c := range map[string]struct {
		err  error
		want report.Status
	}{
		"not applicable":       {errors.Join(defect, absent), report.Failed},
		"inconclusive":         {errors.Join(unknown, defect), report.Failed},
		"no permission":        {Join("; ", target.ErrNoPrivilege, defect), report.Failed},
		"wrapped and nested":   {fmt.Errorf("pod: %w", errors.Join(absent, errors.Join(unknown, defect))), report.Failed},
		"formatted":            {fmt.Errorf("%w, and %w", defect, absent), report.Failed},
		"with causes":          {Causes{{ID: "a"}}.Wrap("", errors.Join(defect, unknown)), report.Failed},
		"not run":              {errors.Join(report.BlockedError{By: "X-01", NotRun: true}, defect), report.Failed},
		"without a failure":    {errors.Join(absent, unknown), report.Inconclusive},
		"skipped":              {errors.Join(absent, r.Skip("skipped")), report.Skipped},
		"failed observations":  {r.ObservationError(errors.Join(defect, defect)), report.Inconclusive},
		"an unavailable fault": {fmt.Errorf("%w: %w", fault.ErrUnavailable, errors.Join(defect, defect)), report.Skipped},
	} {
		got := r.result(c.err, 0)
		if got.Status != c.want {
			t.Errorf("%s: %s, want %s", name, got.Status, c.want)
		}
		if got.Inapplicable {
			t.Errorf("%s: the check is not applicable", name)
		}
	}
}

func TestOnlyTheFailuresAmongJoinedResultsAreFindings(t *testing.T) {
	r := &Case{}
	got := r.findingsOf(errors.Join(Cause{ID: "a"}.Errorf("", "defect"), r.Inconclusive("unknown")))
	if len(got) != 1 {
		t.Errorf("got %+v, want only the defect", got)
	}
}
