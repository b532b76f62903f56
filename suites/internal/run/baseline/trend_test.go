package baseline

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/report"
)

var firstNight = time.Date(2026, 11, 1, 1, 30, 0, 0, time.UTC)

// job holds the reports of consecutive nights.
type job []*report.Report

// next returns the report of the next night, with three trials of one fault near ms, and without a trend.
func (j job) next(ms float64) *report.Report {
	r := &report.Report{
		Started: firstNight.AddDate(0, 0, len(j)), Profile: "cluster",
		Target: report.Target{Cluster: "staging", Namespace: "vault"},
	}
	for _, spread := range []float64{0.95, 1, 1.05} {
		r.Faults = append(r.Faults, report.Fault{Check: "RES-02", Witness: "exit code 137", OutageMS: ms * spread})
	}
	return r
}

// add gives the report a trend from the last report only, as with --keep 1.
func (j *job) add(r *report.Report) []report.Slowdown {
	r.Trend = Trend(r, (*j)[max(0, len(*j)-1):], time.Time{})
	*j = append(*j, r)
	return r.Slowdowns()
}

// run adds nights with the same outage, and returns the slowdowns of the last one.
func (j *job) run(nights int, ms float64) (found []report.Slowdown) {
	for range nights {
		found = j.add(j.next(ms))
	}
	return found
}

func TestSlowdownIsReportedUntilItIsFixed(t *testing.T) {
	for _, before := range []int{5, 30} { // with an incomplete and a complete anchor
		var j job
		if found := j.run(before, 2000); len(found) > 0 {
			t.Fatalf("an unchanged Vault has the slowdowns %v", found)
		}
		found := j.run(100, 3000)
		if len(found) != 1 || found[0].ThenMS != 2000 || found[0].NowMS != 3000 || found[0].Percent != 50 {
			t.Errorf("after %d fast and 100 slow nights, got %+v, want an increase from 2 to 3 s", before, found)
		}
		if runs := len(j[len(j)-1].Trend.Faults[0].RunsMS); runs > anchorRuns+latestRuns {
			t.Errorf("the trend has grown to %d runs", runs)
		}
		if found := j.run(1, 2000); len(found) > 0 {
			t.Errorf("the night after the fix has the slowdowns %v", found)
		}
	}
}

func TestVerySlowDriftDoesNotBecomeTheReference(t *testing.T) {
	var j job
	var found []report.Slowdown
	for night := range 200 {
		found = j.run(1, 2000*math.Pow(1.002, float64(night)))
	}
	if len(found) != 1 || found[0].ThenMS > 2050 {
		t.Errorf("got %+v, want a comparison with the first nights", found)
	}
}

func TestLossOfAnImprovementIsReported(t *testing.T) {
	var j job
	j.run(12, 4000)
	j.run(20, 2000)
	if found := j.run(2, 4000); len(found) != 1 || found[0].ThenMS != 2000 {
		t.Errorf("got %+v, want an increase from 2 s", found)
	}
}

func TestNewOutageIsASlowdown(t *testing.T) {
	var j job
	j.run(10, 0)
	if found := j.run(1, 50); len(found) > 0 {
		t.Errorf("an outage below the client's resolution has the slowdowns %v", found)
	}
	if found := j.run(1, 1500); len(found) != 1 || found[0].Percent != 0 {
		t.Errorf("got %+v, want one slowdown without a percentage", found)
	}
}

func TestTrendStartsFromReportsOfEarlierReleases(t *testing.T) {
	var j job
	for range 10 {
		j = append(j, j.next(2000))
	}
	if got := Trend(j.next(3000), j, time.Time{}); len(got.Slowdowns) != 1 || !got.Since.Equal(firstNight) {
		t.Errorf("got %+v, want a slowdown since the first night", got)
	}
}

func TestTrendSurvivesRunsThatFindNoVault(t *testing.T) {
	var j job
	j.run(10, 2000)
	broken := j.next(0)
	broken.Target, broken.Faults = report.Target{}, nil
	j.add(broken)
	other := j.next(3000)
	other.Target.Namespace = "other"
	if got := Trend(other, j[len(j)-1:], time.Time{}); len(got.Slowdowns) > 0 {
		t.Errorf("another Vault inherited the trend: %v", got.Slowdowns)
	}
	if found := j.run(1, 3000); len(found) != 1 {
		t.Errorf("got %v, want one slowdown", found)
	}
}

func TestTrendIgnoresWhatIsNotComparable(t *testing.T) {
	var j job
	j.run(10, 2000)
	eachFault := func(change func(*report.Fault)) func(*report.Report) {
		return func(r *report.Report) {
			for i := range r.Faults {
				change(&r.Faults[i])
			}
		}
	}
	for name, change := range map[string]func(*report.Report){
		"another cluster":   func(r *report.Report) { r.Target.Cluster = "production" },
		"another profile":   func(r *report.Report) { r.Profile = "quick" },
		"another load":      func(r *report.Report) { r.Load = 500 },
		"no witness":        eachFault(func(f *report.Fault) { f.Witness = "" }),
		"unreliable timing": eachFault(func(f *report.Fault) { f.Unjudged = "overloaded" }),
		"a standby":         eachFault(func(f *report.Fault) { f.Standby = true }),
		"a lower bound":     eachFault(func(f *report.Fault) { f.LowerBound = true }),
		"an infinite time":  eachFault(func(f *report.Fault) { f.OutageMS = math.Inf(1) }),
	} {
		r := j.next(9000)
		change(r)
		r.Trend = Trend(r, j, time.Time{})
		if len(r.Slowdowns()) > 0 {
			t.Errorf("%s: got %v", name, r.Slowdowns())
		}
	}
}

func TestSinceAcceptsASlowdown(t *testing.T) {
	var j job
	j.run(10, 2000)
	j.run(6, 3000)
	since := j[10].Started
	got := Trend(j.next(3000), j, since)
	if len(got.Slowdowns) > 0 || !got.Since.Equal(since) || len(got.Faults[0].RunsMS) != 7 {
		t.Errorf("got %+v, want the seven slow runs and no slowdown", got)
	}
}

func TestDamagedTrendIsTolerated(t *testing.T) {
	for _, anchor := range []int{-5, 3, 1000} {
		var j job
		j.run(1, 2000)
		j[0].Trend.Faults[0].AnchorRuns, j[0].Trend.Faults[0].RunsMS = anchor, slices.Repeat([][]float64{nil}, 8)
		if found := j.run(6, 2000); len(found) > 0 {
			t.Errorf("anchor %d: got %v", anchor, found)
		}
	}
}
