package bounded

import (
	"math"
	"strings"
	"testing"
)

func TestParseCount(t *testing.T) {
	for text, want := range map[string]int64{
		"0": 0, "010": 10, "+5": 5, " 7 ": 7, "20k": 20e3, "20K": 20e3, "20 k": 20e3, "1.5M": 1.5e6, "2Ki": 2048, "1e6": 1e6,
		"20,000": 20e3, "20_000": 20e3, "1 000 000": 1e6, "9223372036854775807": math.MaxInt64,
	} {
		got, err := ParseCount(text)
		if got != want || err != nil {
			t.Errorf("%q: got %d (%v), want %d", text, got, err, want)
		}
	}
	for _, text := range []string{
		"", "k", "-1", "1.5", "20.000", "1,5", "0,500", "1,0000", "2m", "1.0001k", "5MB", "0x10", "e5", "9223372036854775808", "1e99",
	} {
		got, err := ParseCount(text)
		if err == nil {
			t.Errorf("%q was read as %d", text, got)
		}
	}
}

func TestParseSize(t *testing.T) {
	for text, want := range map[string]int64{
		"0": 0, "300Mi": 300 << 20, "300MiB": 300 << 20, "1.5Gi": 3 << 29, ".5G": 5e8, "300M": 300e6, "300mb": 300e6,
		"300 MB": 300e6, "1,500MB": 1.5e9, "300000000": 300e6, "512B": 512, "0.1Ki": 102,
	} {
		got, err := ParseSize(text)
		if got != want || err != nil {
			t.Errorf("%q: got %d (%v), want %d", text, got, err, want)
		}
	}
	for text, want := range map[string]string{
		"": "must be a size", "MB": "must be a size", "-1G": "must be a size", "1,5Gi": "must be a size",
		"5 parsecs": "must be a size", "1e99T": "must be a size", "300m": "use M or Mi", "300": "has no unit",
	} {
		_, err := ParseSize(text)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}
