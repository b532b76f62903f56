package trial

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
)

func tookAtMost(took time.Duration) func(time.Duration) error {
	return func(budget time.Duration) error {
		if took > budget {
			return errors.New("too slow")
		}
		return nil
	}
}

func statusOfSample(err error) report.Status {
	switch {
	case err == nil:
		return report.Passed
	case conformance.IsFailure(err):
		return report.Failed
	}
	return report.Inconclusive
}

func TestASampleIsUnmeasuredOnlyIfTheMachineExplainsItsOverrun(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		took    time.Duration
		machine conformance.Machine
		want    report.Status
	}{
		{900 * ms, conformance.Machine{Contention: 30}, report.Passed},
		{1120 * ms, conformance.Machine{Late: 260 * ms}, report.Inconclusive},
		{1120 * ms, conformance.Machine{Late: 240 * ms}, report.Inconclusive},
		{1120 * ms, conformance.Machine{Late: 100 * ms, Contention: 4}, report.Failed},
		{1300 * ms, conformance.Machine{Late: 260 * ms}, report.Failed},
		{1900 * ms, conformance.Machine{Contention: 8}, report.Inconclusive},
		{2100 * ms, conformance.Machine{Contention: 8}, report.Failed},
	} {
		err := Sample(&conformance.Case{Budget: time.Second}, c.machine, tookAtMost(c.took))
		if got := statusOfSample(err); got != c.want {
			t.Errorf("%s on %+v: %s (%v), want %s", c.took, c.machine, got, err, c.want)
		}
	}
}

func TestAtMostAFifthOfTheSamplesIsLeftOut(t *testing.T) {
	for _, c := range []struct {
		met, unmeasured, failed int
		want                    report.Status
	}{
		{26, 1, 0, report.Passed}, {22, 5, 0, report.Passed}, {2, 1, 0, report.Passed},
		{21, 6, 0, report.Inconclusive}, {1, 1, 0, report.Inconclusive}, {0, 1, 0, report.Inconclusive},
		{26, 0, 1, report.Failed}, {0, 26, 1, report.Failed},
	} {
		r := &conformance.Case{}
		samples := slices.Concat(make([]error, c.met), slices.Repeat([]error{r.Overloaded("busy")}, c.unmeasured),
			slices.Repeat([]error{errors.New("too slow")}, c.failed))
		if got := statusOfSample(JoinSamples(r, samples)); got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}
