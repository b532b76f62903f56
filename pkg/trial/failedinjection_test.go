package trial

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
)

func TestOnlyATimeoutIsAttributedToOverload(t *testing.T) {
	r := &conformance.Case{}
	const overload = "work took 26.0 times as long as on an idle machine"
	injection := r.ObservationError(fmt.Errorf("waiting for Chaos Mesh: %w", context.DeadlineExceeded))
	for name, c := range map[string]struct {
		err        error
		overload   string
		overloaded bool
	}{
		"the injection timed out":     {injection, overload, true},
		"no witness appeared":         {fault.ErrNoWitness, overload, true},
		"the machine had spare CPU":   {injection, "", false},
		"the injection was rejected":  {r.ObservationError(errors.New("forbidden")), overload, false},
		"the timeout fails the check": {context.DeadlineExceeded, overload, false},
	} {
		got := timedOut(r, c.err, c.overload)
		if conformance.IsOverloaded(got) != c.overloaded || !errors.Is(got, c.err) {
			t.Errorf("%s: got %v, want the same error with overloaded=%t", name, got, c.overloaded)
		}
	}
}
