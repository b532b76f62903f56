package bounded

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// durationPart matches the first number of a duration, with its unit.
var durationPart = regexp.MustCompile(`^(\d*\.?\d+) ?([A-Za-z]+) ?`)

var durationUnits = map[time.Duration][]string{
	time.Millisecond:   {"ms", "msec", "millisecond", "milliseconds"},
	time.Second:        {"s", "sec", "secs", "second", "seconds"},
	time.Minute:        {"m", "min", "mins", "minute", "minutes"},
	time.Hour:          {"h", "hr", "hrs", "hour", "hours"},
	24 * time.Hour:     {"d", "day", "days"},
	7 * 24 * time.Hour: {"w", "week", "weeks"},
}

// ParseDuration reads a positive duration, such as 90s, 1m 30s, 8 seconds or 1 day. ok is false for any other text.
func ParseDuration(text string) (_ time.Duration, ok bool) {
	if d, err := time.ParseDuration(text); err == nil {
		return d, d > 0
	}
	var sum float64
	for rest := strings.Join(strings.Fields(text), " "); rest != ""; {
		part := durationPart.FindStringSubmatch(rest)
		if part == nil || part[2] == "M" { // it may mean months
			return 0, false
		}
		number, _ := strconv.ParseFloat(part[1], 64) // an overflow is infinite, and refused below
		sum += number * float64(durationUnit(part[2]))
		if durationUnit(part[2]) == 0 || sum >= math.MaxInt64 {
			return 0, false
		}
		rest = rest[len(part[0]):]
	}
	return time.Duration(math.Round(sum)), sum >= 1
}

// durationUnit returns 0 for an unknown name.
func durationUnit(name string) time.Duration {
	for unit, names := range durationUnits {
		if slices.Contains(names, strings.ToLower(name)) {
			return unit
		}
	}
	return 0
}
