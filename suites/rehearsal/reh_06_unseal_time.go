package rehearsal

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/standby"
)

// allPodsCheck is the check whose budget limits how long a pod may stay sealed.
const allPodsCheck = "RES-08"

// reh06 does not block the faults: a slow unsealer still unseals.
var reh06 = conformance.Check{
	ID: "REH-06", Area: area, Level: conformance.Must, Needs: conformance.NeedStandby,
	Title:     "a restarted standby is unsealed in time",
	Profiles:  conformance.ProfileFailover,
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

var _ = conformance.Assert(reh06, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	if len(standby.Waits(ctx, r)) == 0 {
		r.By("restarting a standby")
		states, err := checkPreconditions(ctx, r)
		if err != nil {
			return err
		}
		if _, err := standby.RestartCounted(ctx, r, standbysOf(states)[0].Pod); err != nil {
			return err
		}
	}

	r.By("checking how long the restarted pods stayed sealed")
	who, _ := r.Target.Unsealer(ctx)
	worst := longestWait(standby.Waits(ctx, r))
	r.Measure("slowest_unseal_ms", float64(worst.For.Milliseconds()))
	g.Expect(worst).To(beUnsealedWithin(r.BaseBudgetOf(allPodsCheck), who))
	return nil
})

// longestWait returns the zero value if no standby was restarted.
func longestWait(waits []standby.Wait) standby.Wait {
	if len(waits) == 0 {
		return standby.Wait{}
	}
	return slices.MaxFunc(waits, func(a, b standby.Wait) int { return cmp.Compare(a.For, b.For) })
}

// beUnsealedWithin checks how long a restarted pod stayed sealed.
func beUnsealedWithin(budget time.Duration, unsealer string) OmegaMatcher {
	return conformance.Matcher(func(worst standby.Wait) error {
		switch {
		case worst.Pod == "":
			return errors.New("no standby was restarted")
		case worst.For <= budget:
			return nil
		}
		return fmt.Errorf("standby %s stayed sealed for %s before %s unsealed it, expected at most %s, as after a restart of all pods (%s); until then, one more pod failure can cause a loss of quorum: the unsealer must poll every few seconds and retry failed attempts",
			worst.Pod, worst.For.Round(time.Second), cmp.Or(unsealer, "the unsealer"), budget, allPodsCheck)
	})
}
