package fault

import (
	"context"
	"errors"
	"testing"
)

func TestFuncIsUndoneAfterSuccessOrFailure(t *testing.T) {
	for _, failure := range []error{nil, ErrNoWitness} {
		undone := 0
		injected, err := (&Func{
			Do:   func(context.Context) (string, error) { return "it is sealed", failure },
			Undo: func(context.Context) error { undone++; return nil },
		}).Inject(t.Context())
		if err == nil {
			witness, _ := injected.Witness(t.Context())
			if witness.Evidence != "it is sealed" || undone > 0 {
				t.Errorf("the witness is %q after %d undos", witness.Evidence, undone)
			}
			err = injected.Recover(t.Context())
		}
		if !errors.Is(err, failure) || undone != 1 {
			t.Errorf("got %v and %d undos, want %v and one", err, undone, failure)
		}
	}
}
