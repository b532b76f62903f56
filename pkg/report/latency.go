package report

import "math"

// scale encodes a latency in one byte: 0 is none, 1 is Least ms, and each further step multiplies by Ratio.
type scale struct {
	Least float64 `json:"least"`
	Ratio float64 `json:"ratio"`
}

// latencyScale ranges from 0.1 ms to over a minute. It is accurate to 3 %, which is less than a pixel.
var latencyScale = scale{Least: 0.1, Ratio: 1.055}

func (s scale) of(ms float64) byte {
	ms = finite(ms)
	if ms <= s.Least {
		return 1
	}
	return byte(min(255, 1+math.Round(math.Log(ms/s.Least)/math.Log(s.Ratio))))
}

// latencies holds the latency quantiles per time slice, one byte each on the scale. A slice without successful
// operations has 0.
type latencies struct {
	Width float64 `json:"width"` // ms
	P50   []byte  `json:"p50"`
	P99   []byte  `json:"p99"`
	Max   []byte  `json:"max"`
}

const (
	// levelFactor is the ratio between the slice widths of adjacent levels. A chart column is one slice of some level,
	// so it is up to 4 pixels wide.
	levelFactor = 4
	// levelSlices is the most slices that the coarsest level may have, so that each gets a pixel even on a phone.
	levelSlices = 250
)

// step collects one level. Operations must be added in time order.
type step struct {
	latencies
	slice int
	seen  [256]int // histogram of the current slice
	all   int
}

// ladder prepares the levels for n slices of the finest width. Each level collects its own quantiles, because those of
// wide slices cannot be derived from those of narrow ones.
func ladder(width float64, n int) []*step {
	var steps []*step
	for {
		steps = append(steps, &step{Width: width, P50: make([]byte, n), P99: make([]byte, n), Max: make([]byte, n)})
		if n <= levelSlices {
			return steps
		}
		width, n = width*levelFactor, (n+levelFactor-1)/levelFactor
	}
}

func (s *step) add(at float64, value byte) {
	if i := int(at / s.Width); i != s.slice {
		s.end()
		s.slice = i
	}
	s.seen[value]++
	s.all++
}

// end records the current slice.
func (s *step) end() {
	if s.all == 0 {
		return
	}
	s.P50[s.slice], s.P99[s.slice], s.Max[s.slice] = s.quantile(.5), s.quantile(.99), s.quantile(1)
	s.seen, s.all = [256]int{}, 0
}

// quantile returns the nearest-rank quantile of the current slice.
func (s *step) quantile(q float64) byte {
	rank, below := int(math.Ceil(q*float64(s.all))), 0
	for value, times := range s.seen {
		below += times
		if below >= rank {
			return byte(value)
		}
	}
	return 255
}
