package conformance

import (
	"testing"
	"time"
)

func TestOverload(t *testing.T) {
	for machine, want := range map[Machine]string{
		{}: "",
		{Late: 80 * time.Millisecond, Contention: 3}: "",
		{Late: time.Second, Contention: 1}:           "the prober started a request 1s late (limit 250ms)",
		{Contention: 5.5}:                            "work took 5.5 times as long as on an idle machine (limit 5)",
	} {
		if got := machine.Overload(); got != want {
			t.Errorf("%+v: got %q, want %q", machine, got, want)
		}
	}
}
