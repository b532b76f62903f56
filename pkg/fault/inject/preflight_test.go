package inject

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// The stable period starts at the last state change. Load is not a state change.
func TestStableSince(t *testing.T) {
	now := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	before := func(kind timeline.Kind, d time.Duration) timeline.Event {
		return timeline.Event{Kind: kind, At: now.Add(-d)}
	}
	for name, c := range map[string]struct {
		events []timeline.Event
		want   time.Duration // before now
	}{
		"nothing is known":    {nil, StablePeriod},
		"calm for long":       {[]timeline.Event{before(timeline.Leader, time.Hour), before(timeline.Operation, time.Second)}, StablePeriod},
		"a pod has come back": {[]timeline.Event{before(timeline.Fault, 4*time.Second), before(timeline.Seal, 2*time.Second), before(timeline.Index, time.Second)}, 2 * time.Second},
	} {
		if got := now.Sub(stableSince(c.events, now)); got != c.want {
			t.Errorf("%s: calm for %s, want %s", name, got, c.want)
		}
	}
}

// A fault injected during an election hits a standby, or is blamed for an earlier outage.
func TestCheckStable(t *testing.T) {
	at := func(s float64) time.Time { return time.Unix(0, 0).Add(time.Duration(s * float64(time.Second))) }
	leader := func(pod, role string, s float64) timeline.Event {
		return timeline.Event{Kind: timeline.Leader, Subject: pod, Value: role, At: at(s)}
	}
	before := []timeline.Event{leader("vault-0", "standby", -60), leader("vault-1", "active", -60)}
	for name, c := range map[string]struct {
		events []timeline.Event
		failed int // of 300 operations
		want   string
	}{
		"calm":                         {nil, 0, ""},
		"one stray failure":            {nil, 2, ""},
		"an outage":                    {nil, 4, "only 98.7 % of the operations succeeded in 3s, want at least 99 %"},
		"a smooth handover":            {[]timeline.Event{leader("vault-1", "standby", 1), leader("vault-0", "active", 1.1)}, 0, "pod vault-0 became active instead of vault-1"},
		"one status request timed out": {[]timeline.Event{leader("vault-1", "unreachable", 1), leader("vault-1", "active", 1.5)}, 0, ""},
		"a stale active status":        {[]timeline.Event{leader("vault-0", "active", -90)}, 0, ""},
	} {
		events := append(before[:2:2], c.events...)
		for i := range 300 {
			events = append(events, timeline.Event{Kind: timeline.Operation, At: at(float64(i) / 100), OK: i >= c.failed})
		}
		timeline.Sort(events)
		err := checkStable(events, timeline.Span{Start: at(0), Fault: at(3)}, "vault-1")
		if (c.want == "") != (err == nil) || err != nil && err.Error() != c.want {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

func TestExpectedOperations(t *testing.T) {
	for length, want := range map[time.Duration]int{10 * time.Second: 999, 10*time.Second + 9*time.Millisecond: 999, 5 * time.Millisecond: -1} {
		if got := ExpectedOperations(probe.DefaultRate, length); got != want {
			t.Errorf("in %s: got %d expected operations, want %d", length, got, want)
		}
	}
}

func TestAwaitOperationsEndsOnceTheyHaveArrived(t *testing.T) {
	for arrival, want := range map[time.Duration]time.Duration{0: SamplingDelay, time.Second: 2 * SamplingDelay, time.Hour: probe.Lag} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			err := awaitOperations(func(d time.Duration) error { time.Sleep(d); return nil }, func() bool { return time.Since(began) >= arrival })
			if waited := time.Since(began); err != nil || waited != want {
				t.Errorf("operations that arrive after %s: waited %s (%v), want %s", arrival, waited, err, want)
			}
		})
	}
}
