package resilience

import (
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

func TestInconclusiveMatcherHidesNoFailure(t *testing.T) {
	r := &conformance.Case{}
	evaluate := afterEachTrial(t.Context(), r, func(g Gomega, res trial.Result) {
		g.Expect(res).To(satisfyEach(keepQuorum(r, 1, 2), failOverToStandby()))
	})
	if err := evaluate(trial.Result{}); !conformance.IsFailure(err) || !strings.Contains(err.Error(), "no seal status was recorded") {
		t.Errorf("without an election: got %v, want a failure that also reports the missing seal status", err)
	}
	if err := evaluate(trial.Result{Phases: report.Phases{Elected: new(800.0)}}); err == nil || conformance.IsFailure(err) {
		t.Errorf("with an election: got %v, want inconclusive", err)
	}
}
