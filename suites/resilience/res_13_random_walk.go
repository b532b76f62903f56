package resilience

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/schedule"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

const (
	// walkPace is the time allotted to each fault of a walk. Faults are held for up to 20 s, and the affected pods
	// recover within 30 s.
	walkPace = time.Minute
	// walkLifetime is how long a fault outlasts its hold time if the run is killed. Its witness may take a minute.
	walkLifetime = 2 * time.Minute
)

var res13 = conformance.Check{
	ID: "RES-13", Area: area, Level: conformance.Must,
	Title:     "Vault recovers from a sequence of faults",
	NotIn:     conformance.ProfileCertify | conformance.ProfileAny, // for nightly runs, because it lasts as long as --walk specifies
	Estimate:  conformance.Estimate{Walk: true},
	Assertion: "after each fault of a random walk, service resumes within the budget and Vault becomes healthy without manual intervention",
	Source:    "a sequence of faults finds defects that a single fault does not",
	Observe: "faults whose kinds, targets and times are chosen by the seed, for the duration of --walk, or those of --faults; " +
		"load through the active Service; after each fault, all pods unsealed and Ready with one active",
	Timeout: 24 * time.Hour, // covers a walk of any length; each fault has its own timeout
	Untimed: conformance.CordonedNode | conformance.PoweredOffNode,
	Breaks:  "injects a random fault every minute, for the duration of --walk",
	Lasting: conformance.AuditGap,
	Uses:    conformance.PrivilegedPods,
	// The worst fault of a walk is the loss of all pods at once; see RES-08. For a fault that is held, the
	// outage is measured from when the undo starts.
	Budget: conformance.Budget{P95: 20 * time.Second, Election: 6 * time.Second},
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "Vault did not recover from a fault in the random walk",
		Impact:  "A sequence of faults can leave Vault unavailable.",
		Fix:     "Repeat the run with the same --seed, and investigate the first fault after which Vault was not healthy.",
	},
	Injections: conformance.Injections{Fixed: len(walkKinds)}, // with the spare steps
}

var _ = conformance.Assert(res13, conformance.Chaos, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	if len(r.GameDay.Faults) > 0 {
		return injectNamedFaults(ctx, r)
	}
	r.By("planning the walk")
	walk := schedule.Walk{Kinds: walkKinds, Faults: int(r.Walk / walkPace), Length: r.Walk}
	// A short walk may draw only faults that this cluster does not support. It then continues with the other kinds.
	walk.Spare = max(0, len(walkKinds)-walk.Faults)
	for _, p := range conformance.Observe(r.Target.Pods(ctx)) {
		walk.Targets = append(walk.Targets, p.Name)
	}
	steps := conformance.Observe(walk.Plan(r.Rand))
	for _, s := range steps[:walk.Faults] {
		r.Note("planned: %s", s)
	}
	r.By("injecting %d faults under load", walk.Faults)
	var released time.Time        // when the undo of the step's fault started, if it is held
	var recoveries []trial.Result // outages measured from that time
	followed, err := trial.Follow(ctx, r, steps, func(s schedule.Step) trial.Plan {
		released = time.Time{}
		p := trial.Plan{
			Make: func(ctx context.Context, states []target.PodState, active target.PodState) (fault.Fault, error) {
				return faultForStep(ctx, r, s, aimAtActive(r, states, active, s.Hold+walkLifetime))
			},
		}
		if s.Hold > 0 {
			p.Hold = func(ctx context.Context, _ trial.ActiveFault) error {
				err := r.Traffic.Flow(ctx, s.Hold)
				released = time.Now()
				return r.ObservationError(err)
			}
		}
		return p
	}, func(s schedule.Step, res trial.Result) error {
		if !released.IsZero() {
			// The budget does not cover this part, because no Vault can serve during some faults.
			during := outageBefore(res, released)
			r.Measure(trial.Name(r, s.N, "outage_during_fault_ms"), float64(during.Milliseconds()))
			r.Note("clients were out for %s while %s of %s lasted", trial.Round(during), res.Kind, res.Target)
		}
		recoveries = append(recoveries, outageAfter(res, released))
		return trial.Ended(res)
	})
	r.Measure("faults_total", float64(len(followed.Results)))
	r.Measure("left_out_total", float64(len(followed.LeftOut)))
	if len(followed.LeftOut) > 0 {
		r.Omit("%d of the faults (%s)", len(followed.LeftOut), skipReasons(followed.LeftOut))
	}
	if err != nil && len(recoveries) == 0 {
		return err
	}
	if len(recoveries) == 0 {
		return fmt.Errorf("none of the %d faults of the walk could be injected and evaluated; last error: %w",
			len(steps), followed.LeftOut[len(followed.LeftOut)-1])
	}
	r.By("comparing the outages with the budget")
	overrun := r.Intercept(ctx, func(g Gomega) { g.Expect(recoveries).To(stayWithin(r, r.Budget)) })
	if err := trial.JoinErrors([]error{err, overrun}); err != nil {
		return err
	}
	return r.ObservationError(checkEnoughInjected(len(followed.Results)+len(followed.LeftOut), followed.LeftOut))
})

// checkEnoughInjected returns an error if more than half of the planned faults were skipped. Not every cluster
// supports every fault, but that many skips mean that fault injection is broken.
func checkEnoughInjected(planned int, skipped []error) error {
	if 2*len(skipped) <= planned {
		return nil
	}
	return fmt.Errorf("%d of the %d faults of the walk could not be injected and evaluated, and at least half are required: %s",
		len(skipped), planned, skipReasons(skipped))
}

// skipReasons joins the distinct reasons for which faults were skipped.
func skipReasons(reasons []error) string {
	var texts []string
	for _, err := range reasons {
		if text := err.Error(); !slices.Contains(texts, text) {
			texts = append(texts, text)
		}
	}
	return strings.Join(texts, "; ")
}
