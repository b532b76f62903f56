package probe

import (
	"testing"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

func TestContention(t *testing.T) {
	var events []timeline.Event
	for i, value := range []string{"9.00", "1.00", "3.50", "1.50", "9.00"} {
		events = append(events, timeline.Event{At: at(float64(i) * 500), Kind: timeline.Contention, Value: value},
			timeline.Event{At: at(float64(i) * 500), Kind: timeline.Term, Value: "7"})
	}
	if got := timeline.MeanContention(events, at(500), at(2000)); got != 2 {
		t.Errorf("between 500 and 2000 ms it is %v, want 2", got)
	}
	if got := timeline.MeanContention(events, at(5000), at(6000)); got != 1 {
		t.Errorf("without samples it is %v, want 1", got)
	}
}
