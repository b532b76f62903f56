package inject

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/schedule"
	"github.com/vaultproof/vaultproof/pkg/timeline"
)

func TestFaultsSuspendOnlyThePromisesThatTheyMakeImpossible(t *testing.T) {
	for name, c := range map[string]struct {
		fault fault.Fault
		fence bool
		want  []string
	}{
		"deletion":                 {fault: &fault.PodDelete{}},
		"partition from peers":     {fault: &fault.ZonePartition{}},
		"freeze with a fence":      {fault: &fault.ProcessStop{}, fence: true, want: []string{"re-unseal"}},
		"freeze without a fence":   {fault: &fault.ProcessStop{}, want: []string{"routing", "re-unseal"}},
		"lost API server":          {fault: &fault.APIPartition{}, fence: true, want: []string{"routing", "re-unseal"}},
		"overlap with a key store": {fault: &schedule.Overlap{First: &fault.PodDelete{}, Second: &fault.CustodyLoss{}}, want: []string{"re-unseal"}},
	} {
		f := &fault.Func{Obstacle: fault.ObstaclesOf(c.fault), Do: func(context.Context) (string, error) { return "done", nil }}
		s := Sequence{Fault: f, Log: timeline.New(nil), Fenced: c.fence}
		if err := errors.Join(s.Start(t.Context()), s.Undo(t.Context())); err != nil {
			t.Fatal(err)
		}
		s.Over()
		got := map[timeline.Kind][]string{}
		for _, e := range s.Log.Events() {
			got[e.Kind] = append(got[e.Kind], e.Subject)
		}
		for _, kind := range []timeline.Kind{timeline.Suspended, timeline.Resumed} {
			if !slices.Equal(got[kind], c.want) {
				t.Errorf("%s: %s %q, want %q", name, kind, got[kind], c.want)
			}
		}
	}
}
