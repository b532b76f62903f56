package baseline

import (
	"encoding/json"
	"flag"
	"math"
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// The thresholds were chosen with seeds from 1,000,000 on. Use those to tune them, and keep the default for testing.
var (
	firstSeed = flag.Uint64("first-seed", 0, "the first seed of the simulation")
	seeds     = flag.Uint64("seeds", 50, "the number of simulated Vaults")
)

// observed are the outages of one fault in real runs. Those in testdata/outages.json are the trials of two full
// runs on the hardened stack. They were not used to choose the thresholds.
type observed struct {
	Check, Kind string
	MS          []float64
}

// nightly simulates a nightly job with the default of three trials, which keeps only its last report.
type nightly struct {
	random *rand.Rand
	faults []observed
	last   report.Report
}

// night resamples the outages, multiplies those of one check (or of all, if it is empty) by factor, and reports whether
// the run found a slowdown.
func (n *nightly) night(factor float64, check string) bool {
	r := report.Report{Started: n.last.Started.AddDate(0, 0, 1)}
	for _, f := range n.faults {
		for range 3 {
			ms := f.MS[n.random.IntN(len(f.MS))] * (1 + 0.03*n.random.NormFloat64()) // real outages have no ties
			if check == "" || check == f.Check {
				ms *= factor
			}
			r.Faults = append(r.Faults, report.Fault{Check: f.Check, Kind: f.Kind, Witness: "another uid", OutageMS: ms})
		}
	}
	r.Trend = Trend(&r, []*report.Report{&n.last}, time.Time{})
	n.last = r
	return len(r.Slowdowns()) > 0
}

// finds counts 1 if a slowdown is reported within some nights. The receiver is a copy, so the job does not advance.
func (n nightly) finds(nights int, check string, factor func(night int) float64) float64 {
	for night := 1; night <= nights; night++ {
		if n.night(factor(night), check) {
			return 1
		}
	}
	return 0
}

func TestSimulatedNights(t *testing.T) {
	text, err := os.ReadFile("testdata/outages.json")
	if err != nil {
		t.Fatal(err)
	}
	var faults []observed
	if err := json.Unmarshal(text, &faults); err != nil {
		t.Fatal(err)
	}
	half := func(int) float64 { return 1.5 }
	drift := func(night int) float64 { return math.Pow(1.03, float64(night)) }
	const nights = 50
	var alarms, earlyStep, step, earlyDrift, lateDrift, oneIn2, oneIn5 float64
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		n := nightly{random: rand.New(rand.NewPCG(seed, 81)), faults: faults}
		earlyDrift += n.finds(14, "", drift)
		for night := 1; night <= nights; night++ {
			if n.night(1, "") {
				alarms++
			}
			if night == 7 {
				earlyStep += n.finds(2, "", half)
			}
		}
		step += n.finds(2, "", half)
		lateDrift += n.finds(14, "", drift)
		one := faults[seed%uint64(len(faults))].Check
		oneIn2 += n.finds(2, one, half)
		oneIn5 += n.finds(5, one, half)
	}
	runs := float64(*seeds)
	for _, c := range []struct {
		name             string
		got, least, most float64
	}{
		{"false alarms per night", alarms / runs / nights, 0, 1.0 / 50},
		{"slower by half after 7 nights, found within 2", earlyStep / runs, 0.98, 1},
		{"slower by half after 50 nights, found within 2", step / runs, 0.98, 1},
		{"drift from the first night, found within 14", earlyDrift / runs, 0.98, 1},
		{"drift after 50 nights, found within 14", lateDrift / runs, 0.98, 1},
		{"only one fault slower by half, found within 2", oneIn2 / runs, 0.25, 1},
		{"only one fault slower by half, found within 5", oneIn5 / runs, 0.6, 1},
	} {
		t.Logf("%s: %.1f %%", c.name, 100*c.got)
		if c.got < c.least || c.got > c.most {
			t.Errorf("%s: got %.3f, want %.2f to %.2f", c.name, c.got, c.least, c.most)
		}
	}
}
