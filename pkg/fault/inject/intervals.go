package inject

import (
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// Intervals converts a trial's outages to the value of [report.Fault.Outages].
func Intervals(outages []probe.Window) *[]report.Interval {
	if len(outages) == 0 {
		return nil
	}
	var intervals []report.Interval
	for _, w := range outages {
		intervals = append(intervals, report.Interval{Start: w.Start, End: w.End})
	}
	return &intervals
}
