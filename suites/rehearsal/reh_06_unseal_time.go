package rehearsal

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/standby"
)

// allPodsCheck is the check whose budget limits how long a pod may stay sealed.
const allPodsCheck = "RES-08"

// reh06 does not block the faults: a slow unsealer still unseals.
var reh06 = conformance.Check{
	ID: "REH-06", Area: area, Level: conformance.Must, Needs: conformance.NeedStandby,
	Assertion: "a restarted standby is unsealed within the budget of RES-08",
	Source:    "NVIDIA/nvcf#1625: a sidecar tried to unseal before Vault was listening, treated the attempt as successful and slept for a minute",
	Observe:   "measures how long each pod restarted by REH-01, REH-04 or REH-05 reported that it was sealed, or restarts a standby itself",
	Timeout:   standby.BackWithin + conformance.DefaultTimeout,
	Restarts:  "deletes a standby, unless REH-01 already did",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "A restarted pod stays sealed for too long",
		Impact:  "Until the pod is unsealed, one more pod failure causes an outage. If all pods restart, the outage lasts as long as the delay.",
		Fix:     "Configure the unsealer to poll every few seconds, and to retry immediately if Vault is not listening yet.",
	},
}

var _ = conformance.It(reh06, conformance.Conformance, func(ctx ginkgo.SpecContext, r *conformance.Case) error {
	if len(standby.Waits(ctx, r)) == 0 {
		states, err := checkPreconditions(ctx, r)
		if err != nil {
			return err
		}
		if _, err := standby.RestartCounted(ctx, r, standbysOf(states)[0].Pod); err != nil {
			return err
		}
	}
	who, _ := r.Target.Unsealer(ctx)
	slowest, err := unsealedSoon(standby.Waits(ctx, r), r.BaseBudgetOf(allPodsCheck), who)
	r.Measure("slowest_unseal_ms", float64(slowest.Milliseconds()))
	return err
})

// unsealedSoon checks how long restarted pods stayed sealed.
func unsealedSoon(waits []standby.Wait, budget time.Duration, unsealer string) (slowest time.Duration, err error) {
	if len(waits) == 0 {
		return 0, errors.New("no standby was restarted")
	}
	worst := slices.MaxFunc(waits, func(a, b standby.Wait) int { return cmp.Compare(a.For, b.For) })
	if worst.For <= budget {
		return worst.For, nil
	}
	return worst.For, fmt.Errorf("standby %s stayed sealed for %s before %s unsealed it, expected at most %s, as after a restart of all pods (%s); until then, one more pod failure can cause a loss of quorum: the unsealer must poll every few seconds and retry failed attempts",
		worst.Pod, worst.For.Round(time.Second), cmp.Or(unsealer, "the unsealer"), budget, allPodsCheck)
}
