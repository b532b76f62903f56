package rehearsal

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/standby"
)

const (
	// stepDownSleep is slightly longer than the time for which a Vault that stepped down refuses to become active
	// (manualStepDownSleepPeriod in vault/core.go). If raft elected it sooner, no pod would serve clients.
	stepDownSleep = 10500 * time.Millisecond
	// takeOver is how long another pod may take to become active. Raft elects within seconds, and if no other pod
	// takes over, the old one resumes after stepDownSleep.
	takeOver = 30 * time.Second
	// settled is how long the other pods may take to connect to the new active pod.
	settled = time.Minute
)

var reh03 = conformance.Check{
	ID: "REH-03", Area: area, Level: conformance.Must, Rehearsal: true, Needs: conformance.NeedStandby,
	Title:     "leadership transfers on step-down",
	NotIn:     conformance.ProfileAny, // a step-down requires a token
	Assertion: "leadership transfers on step-down: each elected pod takes over, and the other pods connect to it",
	Source:    "Vault documentation, sys/step-down; hashicorp/vault#31125: no pod could take over",
	Observe:   "calls sys/step-down once per standby, and reads sys/leader and sys/health on every pod after each call. Raft elects the next leader, so a pod may be elected more than once",
	Timeout:   10 * time.Minute,
	Breaks:    "makes the active pod step down, once for each standby",
	Duration:  13 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "Not every pod can become active",
		Impact:  "A failover to the affected pod causes an outage.",
		Fix: "Check what the pod logged when it was elected, and restart it with the same configuration as the other pods. " +
			"If the active pod logs that a step-down is already queued, it was unsealed twice while it joined the cluster: restart it.",
	},
	Injections: conformance.Injections{PerStandby: 1},
}

var _ = conformance.Assert(reh03, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("verifying that Vault can lose a standby")
	states, err := checkPreconditions(ctx, r)
	if err != nil {
		return err
	}
	active := conformance.Observe(target.OnlyActive(states))
	g.Expect(states).To(runOneVersion(r))

	r.By("stepping down once for each standby")
	var slowest time.Duration
	var last time.Time
	led, err := round(active.Pod.Name, len(states), func(from string) (string, error) {
		if err := timeline.Sleep(ctx, time.Until(last.Add(stepDownSleep))); err != nil {
			return "", r.ObservationError(err)
		}
		last = time.Now()
		to, err := move(ctx, r, from)
		slowest = max(slowest, time.Since(last))
		return to, err
	})
	r.Measure("pods_led_total", float64(len(led)))
	r.Measure("slowest_handover_ms", float64(slowest.Milliseconds()))
	if err != nil {
		return err
	}
	g.Expect(led).To(includeSuccessor(len(states) - 1))
	if len(led) < len(states) {
		r.Omit("pods other than %s, because they were not elected", strings.Join(led, ", "))
	}
	return nil
})

// runOneVersion refuses a step-down in the middle of an upgrade, which could make an older Vault active.
func runOneVersion(r *conformance.Case) OmegaMatcher {
	return conformance.Matcher(func(states []target.PodState) error {
		for _, s := range states {
			if s.Version != states[0].Version {
				return r.Inconclusive("step-down was not attempted: pod %s runs Vault %s and %s runs %s, and an older Vault must not take over from a newer one: finish the upgrade", states[0].Pod.Name, states[0].Version, s.Pod.Name, s.Version)
			}
		}
		return nil
	})
}

// round transfers leadership once per standby, which reaches every pod if each is elected once. It returns the pods
// that were active.
func round(first string, pods int, move func(from string) (to string, err error)) (led []string, err error) {
	led = []string{first}
	active := first
	for range pods - 1 {
		next, err := move(active)
		if err != nil {
			return led, err
		}
		active = next
		if !slices.Contains(led, active) {
			led = append(led, active)
		}
	}
	return led, nil
}

// includeSuccessor succeeds if more than one pod held leadership.
func includeSuccessor(stepDowns int) OmegaMatcher {
	return conformance.Matcher(func(led []string) error {
		if len(led) == 1 {
			return fmt.Errorf("pod %s was asked to step down %d times, but no other pod took over: the next failure of the active pod would have caused an outage", led[0], stepDowns)
		}
		return nil
	})
}

// move makes the active pod step down and returns the pod that is active afterward, which may be the same one. Its
// error is the check's result.
func move(ctx context.Context, r *conformance.Case, from string) (to string, err error) {
	defer trial.Disturb(r, "the active pod "+from+" steps down")()
	err = standby.StepDown(ctx, r.Target, from)
	if errors.Is(err, target.ErrNoPrivilege) || errors.Is(err, target.ErrNoCustody) {
		return from, r.Skip("step-down was not attempted: no available token has permission to call sys/step-down (%v)", err)
	}
	if err != nil {
		return from, r.ObservationError(err)
	}
	timeout := trial.FailoverTimeout(r, takeOver)
	waiting, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	to = trial.AwaitSuccessor(waiting, r.Target, from)
	if to == "" {
		states, err := r.Target.State(ctx)
		if err != nil {
			return from, r.ObservationError(err)
		}
		active, err := target.OnlyActive(states)
		if err != nil {
			return from, fmt.Errorf("%s after pod %s stepped down, %w: the next failure of the active pod would have caused an outage", timeout, from, err)
		}
		to = active.Pod.Name
	}
	if err := standby.Back(ctx, r, from, settled); err != nil {
		return to, fmt.Errorf("after leadership moved from %s to %s, %w", from, to, err)
	}
	return to, nil
}
