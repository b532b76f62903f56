package conformance

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe"
)

const (
	// packetError is the allowed median difference between a reported outage and the time for which packets were
	// dropped. A single outage may also differ by the machine's delay at that time: the prober's delay in starting an
	// operation, or Vault's in responding.
	packetError = 20 * time.Millisecond
	// packetRounds is the number of outages. Each is a few milliseconds longer than the previous one, so that they hit
	// every phase of the load's schedule.
	packetRounds = 10
)

// drop is a period in which packets were dropped. Its start and its end are each known to lie between two times.
type drop struct{ setFrom, setTo, goneFrom, goneTo time.Time }

// parseDrop reads what dropScript prints.
func parseDrop(text string) (drop, error) {
	words := strings.Fields(text)
	if len(words) != 4 {
		return drop{}, fmt.Errorf("the script printed %q, want four instants", strings.TrimSpace(text))
	}
	var at [4]time.Time
	for i, word := range words {
		us, err := strconv.ParseInt(word, 10, 64)
		if err != nil {
			return drop{}, fmt.Errorf("instant %q is no number of microseconds (is bash older than 5?): %w", word, err)
		}
		at[i] = time.UnixMicro(us)
	}
	return drop{at[0], at[1], at[2], at[3]}, nil
}

// beyond returns the distance of a time from a span, or 0 if it is within the span.
func beyond(at, from, to time.Time) time.Duration { return max(from.Sub(at), at.Sub(to), 0) }

// compare returns the error of a reported outage, beyond the uncertainty of the actual times. slow is the machine's
// delay at either end.
func (d drop) compare(w probe.Window, slow time.Duration) (start, end time.Duration, err error) {
	most := packetError + slow
	start, end = beyond(w.Start, d.setFrom, d.setTo), beyond(w.End, d.goneFrom, d.goneTo)
	if w.Open || w.Start.IsZero() || start > most || end > most {
		err = fmt.Errorf("packets were dropped from %s (within %s) to %s (within %s); reported from %s (off by %s) to %s (off by %s), want within %s: %s",
			d.setTo.Format(time.StampMicro), d.setTo.Sub(d.setFrom), d.goneTo.Format(time.StampMicro), d.goneTo.Sub(d.goneFrom),
			w.Start.Format(time.StampMicro), start, w.End.Format(time.StampMicro), end, most, w.FirstError)
	}
	return start, end, err
}

func TestDropsAreCompared(t *testing.T) {
	d, err := parseDrop("1000000 1004000 2000000 2004000 \n")
	if err != nil {
		t.Fatal(err)
	}
	at := func(ms int64) time.Time { return time.UnixMilli(ms) }
	for name, test := range map[string]struct {
		window probe.Window
		slow   time.Duration
		start  time.Duration
		wrong  bool
	}{
		"right":        {probe.Window{Start: at(1002), End: at(2002)}, 0, 0, false},
		"late start":   {probe.Window{Start: at(1014), End: at(2002)}, 0, 10 * time.Millisecond, false},
		"early":        {probe.Window{Start: at(970), End: at(2002)}, 0, 30 * time.Millisecond, true},
		"late end":     {probe.Window{Start: at(1002), End: at(2025)}, 0, 0, true},
		"slow machine": {probe.Window{Start: at(1002), End: at(2025)}, 2 * time.Millisecond, 0, false},
		"open":         {probe.Window{Start: at(1002), End: at(2002), Open: true}, 0, 0, true},
		"none":         {probe.Window{}, 0, 0, true},
	} {
		start, _, err := d.compare(test.window, test.slow)
		if (err != nil) != test.wrong || test.start != 0 && start != test.start {
			t.Errorf("%s: off by %s, %v", name, start, err)
		}
	}
	for _, text := range []string{"", "1 2 3", "1 2 3 4N"} {
		if _, err := parseDrop(text); err == nil {
			t.Errorf("%q was read as a drop", text)
		}
	}
}
