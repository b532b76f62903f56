package resilience

import (
	"errors"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestPodsWithoutTheirKeyService(t *testing.T) {
	silent, sealed, unsealed := target.PodState{Err: errors.New("no response")}, target.PodState{Initialized: true, Sealed: true}, target.PodState{Initialized: true}
	evaluate := func(cutOff, other target.PodState) error {
		cutOff.Pod.Name, other.Pod.Name = "vault-1", "vault-0"
		return mismatch([]target.PodState{other, cutOff}, sealOnlyBlockedPod(&conformance.Case{}, "vault-1", "transit"))
	}
	if err := evaluate(silent, unsealed); err != nil {
		t.Errorf("only the restarted pod is down: %v", err)
	}
	if err := evaluate(sealed, sealed); !conformance.IsFailure(err) {
		t.Errorf("another pod is sealed too: %v, want a failure", err)
	}
	if err := evaluate(unsealed, unsealed); err == nil || conformance.IsFailure(err) {
		t.Errorf("the pod unsealed without the key service: %v, want it inconclusive", err)
	}
}
