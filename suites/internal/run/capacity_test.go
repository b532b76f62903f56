package run

import (
	"errors"
	"testing"
)

func TestTheLoadFitsTheMachine(t *testing.T) {
	for name, c := range map[string]struct {
		takes       map[int]float64 // contention by share of the load
		limit, want int
	}{
		"an idle machine":         {map[int]float64{8: 1, 4: 1, 2: 1.1, 1: 1.4}, 1, 1},
		"no room to double again": {map[int]float64{8: 1.1, 4: 1.4}, 1, 4},
		"doubling was too much":   {map[int]float64{8: 1.1, 4: 1.2, 2: 3}, 1, 4},
		"a busy machine":          {map[int]float64{8: 7}, 1, 8},
		"a small machine":         {map[int]float64{8: 1}, 8, 8},
	} {
		loadDivisor, got, err := fitted(c.limit, func(n int) (float64, error) {
			if c.takes[n] == 0 {
				t.Errorf("%s: tried one operation in %d, which would overload the machine", name, n)
			}
			return c.takes[n], nil
		})
		if err != nil || loadDivisor != c.want || got.Contention != c.takes[c.want] {
			t.Errorf("%s: got one operation in %d with %+v (%v), want one in %d", name, loadDivisor, got, err, c.want)
		}
	}
	broken := errors.New("the prober is gone")
	if _, _, err := fitted(1, func(int) (float64, error) { return 0, broken }); !errors.Is(err, broken) {
		t.Errorf("got %v, want the prober's error", err)
	}
}
