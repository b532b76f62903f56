package resilience

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/onsi/gomega/types"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

const (
	// keyServiceDown is how long the key service stays unreachable after the restarted Vault has first tried it.
	keyServiceDown = 5 * time.Second
	// keyServiceLifetime is when the fault expires if the run is killed.
	keyServiceLifetime = 3 * time.Minute
	// sealTimeout is how long a new leader may wait for the key service. We measured 10 s.
	sealTimeout = 30 * time.Second
	// standbyOutage is the check whose budget applies when only a standby is affected: clients of a Service that selects
	// all pods lose their connections to it.
	standbyOutage = "RES-01"
)

var res16 = conformance.Check{
	ID: "RES-16", Area: area, Level: conformance.Must,
	Title:    "a restarted pod recovers from a key service outage",
	Profiles: conformance.ProfileFailover,
	Assertion: "a pod that restarts while its seal's key service is down unseals automatically once the service is back, " +
		"and the other pods keep serving",
	Source: "hashicorp/vault#10423, hashicorp/vault#23666",
	Observe: "restart of Vault in a standby, or the only pod, while the key service is blocked; its seal status " +
		"during and after the outage; then a measured failover while it is blocked for all pods; load through the Service",
	Timeout: 30 * time.Minute,
	Needs:   conformance.NeedAutoUnseal,
	Breaks: "blocks a standby, or the only pod, from reaching its seal's key service, and restarts it; " +
		"then blocks all pods and restarts the active one",
	Uses: conformance.KindCluster | conformance.ChaosMesh,

	Duration: time.Minute,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "A pod does not recover from an outage of its key service",
		Impact:  "A short outage of the KMS or of the transit Vault leaves pods sealed after it has ended.",
		Fix: "Let the container restart when the seal cannot be initialized, " +
			"and give the seal credentials that are valid for more than one start.",
	},
	Injections: conformance.Injections{Extra: 1}, // see measureFailover
}

var _ = conformance.Assert(res16, conformance.Chaos, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	if !r.OnKind() {
		return r.NotApplicable("this fault requires the substitute key service of the kind cluster: " +
			"run `vaultproof failover --manifests FILE`")
	}
	host, addresses, err := r.Target.KeyService(ctx, r.Traits.Seal)
	if errors.Is(err, target.ErrKeyServiceUnknown) {
		return r.NotApplicable("%v", err)
	}
	conformance.Prepare(err)
	r.By("restarting a pod under load while it cannot reach %s", host)
	var pod string
	results, err := trial.Repeat(ctx, r, trial.Plan{
		Make: func(_ context.Context, states []target.PodState, active target.PodState) (fault.Fault, error) {
			pod = active.Pod.Name
			if standby, err := trial.Standby(r, states); err == nil {
				pod = standby.Name
			}
			return &fault.KeyServiceOutage{Env: r.Faults, Pod: pod, Host: host, Addresses: addresses, Duration: keyServiceLifetime}, nil
		},
		Hold: func(ctx context.Context, _ trial.ActiveFault) error {
			if err := trial.FlowUntil(ctx, r, time.Now().Add(keyServiceDown)); err != nil {
				return err
			}
			return r.Intercept(ctx, func(g Gomega) { g.Expect(r.Target.State(ctx)).To(sealOnlyBlockedPod(r, pod, host)) })
		},
	}, afterEachTrial(ctx, r, func(g Gomega, res trial.Result) {
		if pod != res.Active {
			g.Expect([]trial.Result{res}).To(stayWithin(r, r.BudgetOf(standbyOutage)))
		}
	}))
	if err != nil {
		return err
	}
	r.By("comparing the outages with the budget")
	g.Expect(results).To(stayWithinOptionalBudget(r))
	if r.Target.Replicas < 2 || r.Traits.Standalone {
		return nil
	}
	r.By("restarting the active pod while no pod can reach %s", host)
	return measureFailover(ctx, r, len(results)+1, host, addresses)
})

// measureFailover has no budget, because Vault itself calls the key service before a new leader serves requests. Vault
// only has to recover afterward.
func measureFailover(ctx context.Context, r *conformance.Case, n int, host string, addresses []string) error {
	timeout := sealTimeout + trial.FailoverTimeout(r, 0)
	res, err := trial.Run(ctx, r, n, trial.Plan{
		Make: func(_ context.Context, states []target.PodState, active target.PodState) (fault.Fault, error) {
			outage := &fault.KeyServiceOutage{
				Env: r.Faults, Pod: active.Pod.Name, Host: host, Addresses: addresses, Duration: keyServiceLifetime + timeout,
			}
			for _, s := range states {
				if s.Pod.Name != active.Pod.Name {
					outage.Standbys = append(outage.Standbys, s.Pod.Name)
				}
			}
			return outage, nil
		},
		Hold: func(ctx context.Context, injected trial.ActiveFault) error {
			election, cancel := context.WithDeadline(ctx, injected.At.Add(timeout))
			defer cancel()
			trial.AwaitSuccessor(election, r.Target, injected.Active) // without one, the outage is a lower bound
			return trial.FlowUntil(ctx, r, time.Now().Add(keyServiceDown+r.RoutingDelay))
		},
	})
	if err != nil {
		return err
	}
	r.Measure("failover_without_key_service_ms", float64(res.Outage.Length().Milliseconds()))
	trial.RemarkIfNotBypassed(r, []trial.Result{res})
	return trial.Ended(res)
}

// sealOnlyBlockedPod requires that the other pods stay unsealed while one cannot reach the key service.
func sealOnlyBlockedPod(r *conformance.Case, pod, host string) types.GomegaMatcher {
	return conformance.Matcher(func(states []target.PodState) error {
		for _, s := range states {
			switch {
			case s.Pod.Name == pod && s.Unsealed():
				return r.Inconclusive("pod %s unsealed while it could not reach %s, so its seal must have another key service", pod, host)
			case s.Pod.Name != pod && s.Err == nil && s.Sealed:
				return fmt.Errorf("pod %s was sealed while only pod %s was blocked from the key service %s; "+
					"the other pods must keep serving", s.Pod.Name, pod, host)
			}
		}
		return nil
	})
}
