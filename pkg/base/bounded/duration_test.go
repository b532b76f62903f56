package bounded

import (
	"testing"
	"time"
)

func TestParseDuration(t *testing.T) {
	const day = 24 * time.Hour
	for text, want := range map[string]time.Duration{
		"90s": 90 * time.Second, "1m 30s": 90 * time.Second, "8 Seconds": 8 * time.Second, "1min": time.Minute,
		"1.1 sec": 1100 * time.Millisecond, "500 ms": time.Second / 2, "26H": 26 * time.Hour, "1\u00a0day": day,
		"7d": 7 * day, "1d12h": day + day/2, "2 weeks": 14 * day,
	} {
		got, ok := ParseDuration(text)
		if got != want || !ok {
			t.Errorf("%q: got %s (%t), want %s", text, got, ok, want)
		}
	}
	for _, text := range []string{"", "8", "0s", "0 days", "-1h", "-1d", "1,5s", "1 5s", "1M", "1 month", "day", "999999d"} {
		got, ok := ParseDuration(text)
		if ok {
			t.Errorf("%q was read as %s", text, got)
		}
	}
}
