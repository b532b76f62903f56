package resilience

import (
	"errors"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

// degradedFor returns a trial whose fault lasted 15 s. elected is nil if no standby took over.
func degradedFor(outage time.Duration, elected *float64) trial.Result {
	at := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	return trial.Result{
		Kind: "stalled-disk", Active: "vault-0", At: at, Ending: at.Add(15 * time.Second), Phases: report.Phases{Elected: elected},
		Outage: probe.Window{Start: at, End: at.Add(outage), Failed: 3, CutShort: outage >= 15*time.Second},
	}
}

func TestADegradedPodThatStaysActiveFailsOnlyWithABudget(t *testing.T) {
	g, budget := NewWithT(t), res17.Budget.P95
	replaced, stayed := degradedFor(6*time.Second, new(5000.0)), degradedFor(15*time.Second, nil)
	g.Expect(evaluateDegraded(&conformance.Case{Budget: budget}, replaced)).To(Succeed())
	g.Expect(evaluateDegraded(&conformance.Case{Budget: budget}, stayed)).To(Satisfy(conformance.IsFailure))
	g.Expect(evaluateDegraded(&conformance.Case{}, stayed)).To(Succeed())
}

func TestWhichOutagesGetAWarning(t *testing.T) {
	g := NewWithT(t)
	g.Expect(outageWithoutFailover(degradedFor(15*time.Second, nil))).To(BeTrue())
	g.Expect(outageWithoutFailover(degradedFor(4*time.Second, nil))).To(BeTrue(), "packet loss")
	g.Expect(outageWithoutFailover(degradedFor(4*time.Second, new(16000.0)))).To(BeTrue(), "replaced after the undo")
	g.Expect(outageWithoutFailover(degradedFor(4*time.Second, new(3000.0)))).To(BeFalse())
	g.Expect(outageWithoutFailover(degradedFor(0, nil))).To(BeFalse())
}

func TestASkippedFaultNeverPassesSilently(t *testing.T) {
	g, overloaded := NewWithT(t), errors.New("the machine was overloaded")
	some := []trial.Result{degradedFor(time.Second, nil)}
	report := func(results []trial.Result, why error) error {
		return reportLeftOut(&conformance.Case{}, trial.Followed{Results: results, LeftOut: []error{why}})
	}
	g.Expect(report(some, fault.ErrUnavailable)).To(Succeed())
	g.Expect(report(nil, fault.ErrUnavailable)).To(MatchError(fault.ErrUnavailable))
	g.Expect(report(some, overloaded)).To(MatchError(overloaded))
}
