package report

import "fmt"

// sizePlot shows one part of Vault's size by run, on the same axis as the outages. Dots is SVG path data.
type sizePlot struct{ Name, Top, Dots string }

// sizePlots returns a plot for each part that affects a failover, unless it was always zero or unknown.
func sizePlots(runs []*Report) []sizePlot {
	plots := []sizePlot{sizePlotOf(runs, "mounts", func(s *Size) (int64, bool) { return s.TotalMounts(), s.Mounts != nil })}
	for _, q := range []Quantity{Entities, Leases, Data} {
		plots = append(plots, sizePlotOf(runs, q, func(s *Size) (int64, bool) {
			n, known := s.Counts[q]
			return n, known
		}))
	}
	return without(plots, func(p sizePlot) bool { return p.Dots == "" })
}

// sizePlotOf draws no dot for a run in which the value is unknown.
func sizePlotOf(runs []*Report, q Quantity, value func(*Size) (int64, bool)) sizePlot {
	values, top := map[int]int64{}, int64(0)
	for i, r := range runs {
		if r.Target.Size == nil {
			continue
		}
		if n, known := value(r.Target.Size); known {
			values[i], top = n, max(top, n)
		}
	}
	plot := sizePlot{Name: string(q), Top: q.format(top)}
	for i := range runs {
		if n, known := values[i]; known && top > 0 {
			plot.Dots += fmt.Sprintf("M%g %.1fh0", plotX(float64(i), len(runs)), 100-float64(n)/float64(top)*100)
		}
	}
	return plot
}
