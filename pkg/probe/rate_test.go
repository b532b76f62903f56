package probe

import (
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

func TestRateDuringASpanInWhichTheLoadWasRaised(t *testing.T) {
	at := func(seconds int) time.Time { return time.Unix(int64(1000+seconds), 0) }
	p := &Prober{opts: Options{Rate: 100}}
	for second, rate := range map[int]string{0: "25", 3: "50", 7: "100"} {
		p.rateChanges.Append(timeline.Event{At: at(second), Kind: timeline.Rate, Value: rate})
	}
	for start, want := range map[int]float64{1: 25, 5: 50, 8: 100} {
		if got := p.RateDuring(timeline.Span{Start: at(start), End: at(30)}); got != want {
			t.Errorf("from second %d: rate %g, want %g", start, got, want)
		}
	}
}
