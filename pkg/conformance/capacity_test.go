package conformance

import (
	"errors"
	"testing"
)

func TestTheLoadFitsTheMachine(t *testing.T) {
	for name, c := range map[string]struct {
		takes map[int]float64 // contention by share of the load
		want  int
	}{
		"an idle machine":         {map[int]float64{4: 1, 2: 1.1, 1: 1.4}, 1},
		"no room to double again": {map[int]float64{4: 1.1, 2: 1.4}, 2},
		"doubling was too much":   {map[int]float64{4: 1.1, 2: 1.2, 1: 3}, 2},
		"a busy machine":          {map[int]float64{4: 7}, 4},
	} {
		share, got, err := fitted(func(n int) (float64, error) {
			if c.takes[n] == 0 {
				t.Errorf("%s: tried one operation in %d, which would overload the machine", name, n)
			}
			return c.takes[n], nil
		})
		if err != nil || share != c.want || got.Contention != c.takes[c.want] {
			t.Errorf("%s: got one operation in %d with %+v (%v), want one in %d", name, share, got, err, c.want)
		}
	}
	broken := errors.New("the prober is gone")
	if _, _, err := fitted(func(int) (float64, error) { return 0, broken }); !errors.Is(err, broken) {
		t.Errorf("got %v, want the prober's error", err)
	}
}
