package probe

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// A trial ends during a stall.
func TestSettle(t *testing.T) {
	for name, c := range map[string]struct {
		stall time.Duration // starts half a second before the end of the trial
		open  bool
		want  time.Duration // maximum extension of the trial
	}{
		"no stall":       {0, false, 0},
		"a short stall":  {1200 * time.Millisecond, false, 2 * time.Second},
		"no end in time": {time.Hour, true, settleTimeout + settleInterval},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			stalled := start.Add(2500 * time.Millisecond)
			var events []timeline.Event
			for due := start; due.Before(start.Add(time.Minute)); due = due.Add(10 * time.Millisecond) {
				e := timeline.Event{At: due, Kind: timeline.Operation, Subject: "write", OK: true, LatencyMS: 3}
				if left := stalled.Add(c.stall).Sub(due); left > 0 && !due.Before(stalled) {
					e.LatencyMS = float64(left.Milliseconds())
				}
				events = append(events, e)
			}
			time.Sleep(3 * time.Second)
			end := time.Now()
			var outage Window
			err := Settle(func() (bool, error) {
				outage = Outage(events, start, time.Now())
				return outage.Open, nil
			}, func(d time.Duration) error { time.Sleep(d); return nil })
			if longer := time.Since(end); err != nil || outage.Open != c.open || longer > c.want {
				t.Errorf("%s: the trial went on for %s, want %s at most; then the outage was %+v (%v)", name, longer, c.want, outage, err)
			}
			if !c.open && outage.Length() > c.stall+10*time.Millisecond {
				t.Errorf("%s: the outage lasted %s, want the length of the stall", name, outage.Length())
			}
		})
	}
	lost := errors.New("the prober is gone")
	if err := Settle(func() (bool, error) { return true, nil }, func(time.Duration) error { return lost }); !errors.Is(err, lost) {
		t.Errorf("without load: %v, want %v", err, lost)
	}
}
