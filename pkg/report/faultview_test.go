package report

import (
	"testing"
	"time"

	"github.com/onsi/gomega"
)

// failoverAfter returns a trial whose outage begins some milliseconds after the injection. The election ends 300 ms
// before the outage, and the loading 200 ms before it.
func failoverAfter(check string, delay, outage float64, recovery time.Duration) Fault {
	end := delay + outage
	return Fault{
		ID: check + "#1", Check: check, InjectedAt: sampleStart, RecoveredAt: sampleStart.Add(recovery), BudgetMS: 1000,
		OutageMS: outage, Outages: &[]Interval{{later(sampleStart, &delay), later(sampleStart, &end)}},
		ElectionMS: new(end - 300), LoadingMS: new(100.0), Phases: Phases{Elected: new(end - 200), FirstWrite: new(end + 400)},
		Diagnosis: &Diagnosis{Loads: []Loading{{FromMS: end - 300, ToMS: end - 200, Complete: true}}},
	}
}

func TestBarsOfAllFaultsShareTheirScaleAndOrigin(t *testing.T) {
	g := gomega.NewWithT(t)
	faults := []Fault{
		failoverAfter("RES-01", 830, 2830, 4*time.Second), failoverAfter("RES-02", 10, 2810, time.Minute),
		failoverAfter("RES-03", 3000, 5660, 20*time.Second), {Check: "RES-04", OutageMS: 1415},
	}
	for i, view := range trialViews(faults) {
		length := 0.0
		for _, part := range view.Rows[0].Bar {
			length += part.Percent
		}
		g.Expect(length).To(gomega.BeNumerically("~", faults[i].OutageMS/5660*100, 0.2), view.Check)
	}
}

func TestStagesAddUpToTheOutage(t *testing.T) {
	g := gomega.NewWithT(t)
	f := failoverAfter("RES-01", 830, 2830, 4*time.Second) // the election ends 3.36 s after the injection
	columns := columnsOf(t, &Report{Faults: []Fault{f}})
	g.Expect(columns).To(gomega.HaveKeyWithValue("median", "2.83 s"))
	g.Expect(columns).To(gomega.HaveKeyWithValue("election", "2.53 s"))
	_, sentence := f.LongestStage()
	g.Expect(sentence).To(gomega.Equal("Vault took 2.53 s to elect a leader (election 2.53 s, loading 100 ms, routing 200 ms)"))

	*f.Outages = append(*f.Outages, Interval{sampleStart.Add(9 * time.Second), sampleStart.Add(10 * time.Second)})
	g.Expect(f.outagePeriods()).To(gomega.Equal([]period{{StageElection, 2530}, {StageLoading, 100}, {StageRouting, 200}, {StageRecovery, 1000}}))

	f.OutageMS, f.Outages = 0, nil
	g.Expect(f.outagePeriods()).To(gomega.BeEmpty())
	g.Expect(columnsOf(t, &Report{Faults: []Fault{f}})).To(gomega.HaveKeyWithValue("election", "–"))
}
