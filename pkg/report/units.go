package report

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// measured formats a measurement for display: outage_ms 2310 becomes "outage" and "2.31 s".
func measured(name string, v float64) fact {
	format := func(unit string) string { return strings.ReplaceAll(strings.TrimSuffix(name, unit), "_", " ") }
	switch {
	case strings.HasSuffix(name, "_ms"):
		return fact{format("_ms"), span(v)}
	case strings.HasSuffix(name, "_seconds"):
		return fact{format("_seconds"), span(v * 1000)}
	case strings.HasSuffix(name, "_percent"):
		return fact{format("_percent"), number(v) + " %"}
	case strings.HasSuffix(name, "_bytes"):
		return fact{format("_bytes"), bytesOf(v)}
	case strings.HasSuffix(name, "_total"):
		return fact{format("_total"), number(v)}
	default:
		return fact{format(""), number(v)}
	}
}

// number writes v with at most three decimals and spaces between thousands.
func number(v float64) string {
	if v == math.Trunc(v) && math.Abs(v) < 1e15 {
		return group(int(v))
	}
	return strconv.FormatFloat(math.Round(v*1000)/1000, 'f', -1, 64)
}

// group writes n with thin spaces between thousands: 29 213.
func group(n int) string {
	if n < 0 {
		return "−" + group(-n)
	}
	s := strconv.Itoa(n)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "\u202f" + s[i:]
	}
	return s
}

func bytesOf(v float64) string {
	for _, unit := range []string{"B", "KiB", "MiB"} {
		if v < 1024 {
			return strconv.FormatFloat(math.Round(v*10)/10, 'f', -1, 64) + " " + unit
		}
		v /= 1024
	}
	return fmt.Sprintf("%.1f GiB", v)
}

// percent never rounds up to 100 %, so that even one failure in a million is visible.
func percent(part, complete int) string {
	if complete == 0 {
		return "–"
	}
	if part == complete {
		return "100 %"
	}
	return fmt.Sprintf("%.2f %%", math.Floor(float64(part)/float64(complete)*10_000)/100)
}

// span formats a duration in milliseconds for display: 340 ms, 2.31 s, 1 min 12 s.
func span(ms float64) string {
	switch {
	case ms < 0:
		return "−" + span(-ms)
	case ms < 9.95:
		return strings.TrimSuffix(fmt.Sprintf("%.1f", ms), ".0") + " ms"
	case ms < 999.5:
		return fmt.Sprintf("%.0f ms", ms)
	case ms < 59_950:
		return strings.TrimSuffix(fmt.Sprintf("%.2f", ms/1000), ".00") + " s"
	default:
		s := int(ms/1000 + 0.5)
		if s >= 3600 {
			return fmt.Sprintf("%d h %d min", s/3600, s%3600/60)
		}
		return fmt.Sprintf("%d min %d s", s/60, s%60)
	}
}
