package inject

import (
	"context"
	"slices"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// The decision can take longer than the operation that a fault must interrupt.
func TestCueRunsBetweenTheDecisionAndTheInjection(t *testing.T) {
	var steps []string
	step := func(name string) error {
		steps = append(steps, name)
		return nil
	}
	s := Sequence{
		Log:     timeline.New(nil),
		Decider: &fault.Env{Gates: func(context.Context, fault.GateScope) error { return step("decision") }},
		Cue:     func(context.Context) error { return step("cue") },
		Fault:   &fault.Func{Name: "test", Do: func(context.Context) (string, error) { return "done", step("injection") }},
	}
	if err := s.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	if want := []string{"decision", "cue", "injection"}; !slices.Equal(steps, want) {
		t.Errorf("got the steps %v, want %v", steps, want)
	}
}
