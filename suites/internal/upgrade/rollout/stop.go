package rollout

import (
	"errors"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
)

// isSecondFailure reports whether a stop condition can explain why Vault did not become healthy. A halt cannot.
func isSecondFailure(stop error) bool {
	return errors.Is(stop, fault.ErrPodLost) || errors.Is(stop, fault.ErrOtherPodFailed)
}

func answerAfterStop(stop error) upgrade.Answer {
	if errors.Is(stop, fault.ErrOtherPodFailed) {
		return upgrade.No
	}
	return upgrade.Unsure
}

// judgeStop records the stop condition that was met, if any. If the last pod was already being replaced, the upgrade
// is complete nevertheless.
func (r *Result) judgeStop(stop error, complete bool) {
	r.podLost = errors.Is(stop, fault.ErrPodLost)
	if stop != nil && complete {
		r.Object(answerAfterStop(stop), "all pods were replaced, but "+upgrade.Why(stop))
	}
}

// blame returns the answer for an outage or a wrong order, which a second failure can cause too.
func (r *Result) blame() upgrade.Answer {
	if r.podLost {
		return upgrade.Unsure
	}
	return upgrade.No
}
