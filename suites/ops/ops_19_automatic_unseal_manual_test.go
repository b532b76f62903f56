package ops

import (
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestManualUnsealIsAFindingOnlyWhereItIsCertain(t *testing.T) {
	for mode, finding := range map[target.Unsealing]bool{target.UnsealManual: true, target.UnsealInferred: false, target.UnsealUnverified: false} {
		err := withoutUnsealer(&conformance.Case{Traits: target.Traits{Unsealing: mode}}, target.ErrNoUnsealer)
		if err == nil || conformance.IsFailure(err) != finding || strings.Contains(err.Error(), "needs manual unseal after every restart") != finding {
			t.Errorf("mode %d: %v", mode, err)
		}
	}
}

func TestDevModeNeedsNoManualUnseal(t *testing.T) {
	err := withoutUnsealer(&conformance.Case{Traits: target.Traits{Storage: "inmem", Unsealing: target.UnsealManual}}, target.ErrNoUnsealer)
	if err == nil || conformance.IsFailure(err) || !strings.Contains(err.Error(), "dev mode") {
		t.Errorf("got %v, want not applicable", err)
	}
}
