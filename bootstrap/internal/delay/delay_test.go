package delay

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestSleepEndsAtTheEarlierOfItsDurationAndItsContext(t *testing.T) {
	for duration, want := range map[time.Duration]time.Duration{
		-time.Second: 0,
		time.Second:  time.Second,
		time.Hour:    time.Minute,
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			start := time.Now()

			Sleep(ctx, duration)

			if time.Since(start) != want {
				t.Errorf("a sleep of %s took %s, want %s", duration, time.Since(start), want)
			}
		})
	}
}
