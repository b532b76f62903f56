package resilience

import (
	"fmt"
	"slices"
	"time"

	"github.com/onsi/gomega/types"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

// restartInTime holds the drained pod to the budget of RES-08 in a profile that drains once and never restarts all
// pods. A slow start causes no outage while the other pods serve, but all pods cannot restart faster than one.
func restartInTime(r *conformance.Case, pod string) types.GomegaMatcher {
	return conformance.Matcher(func(res trial.Result) error {
		if !r.SingleTrial() {
			return nil
		}
		took, observed := restartTime(res, pod)
		if !observed {
			return r.Inconclusive("cannot measure the restart of pod %s: it was not observed to become unsealed after the drain", pod)
		}
		r.Measure("restart_ms", float64(took.Milliseconds()))
		return trial.InTime(r, res, r.BudgetOf(res08.ID), func(budget time.Duration) error {
			if took <= budget {
				return nil
			}
			return fmt.Errorf("pod %s took %s from the end of the drain until it was unsealed, "+
				"so a restart of all pods would exceed the budget of %s, %s", pod, trial.Round(took), res08.ID, budget)
		})
	})
}

// restartTime returns the time from the end of the drain until the replacement of the pod was unsealed. It is 0 if the
// pod moved to another node before that.
func restartTime(res trial.Result, pod string) (took time.Duration, observed bool) {
	// The evicted pod can report that it is unsealed while it steps down, so only the last change counts.
	for _, e := range slices.Backward(res.Events) {
		if e.Kind == timeline.Seal && e.Subject == pod && e.Value == "unsealed" && e.At.After(res.At) {
			return max(0, e.At.Sub(res.Ending)), true
		}
	}
	return 0, false
}
