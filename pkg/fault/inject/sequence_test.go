package inject

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/schedule"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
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
		"overlap with a key store": {fault: &schedule.Pair{First: &fault.PodDelete{}, Second: &fault.CustodyLoss{}}, want: []string{"re-unseal"}},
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

func TestAFaultSuspendsPromisesOnlyForItsPods(t *testing.T) {
	log := timeline.New(nil)
	s := Sequence{Fault: &fault.ZoneLoss{Env: &fault.Env{Client: fake.NewClientset()}, Pods: []string{"a", "b"}}, Log: log}
	if err := s.Start(t.Context()); err == nil {
		t.Fatal("pods that do not exist were partitioned")
	}
	events := log.Events()
	if len(events) != 4 || slices.ContainsFunc(events, func(e timeline.Event) bool { return e.Detail != "a,b" }) {
		t.Errorf("got %+v, want both promises suspended and resumed for a and b", events)
	}
}

func TestAStopKeepsTheErrorOfAFailedRollback(t *testing.T) {
	stop, rollback := newStop(Halted, errors.New("of an incident")), errors.New("the cordon was not removed")
	trial := &Trial{At: time.Now()}
	if err := trial.withStop(rollback, stop); !errors.Is(err, rollback) || !errors.Is(err, fault.ErrStopped) {
		t.Errorf("got %v, want both errors", err)
	}
	if err := trial.withStop(fault.ErrUnavailable, stop); errors.Is(err, fault.ErrUnavailable) {
		t.Errorf("got %v, which would skip the check instead of reporting the stop", err)
	}
}
