package rehearsal

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/standby"
)

var reh05 = conformance.Check{
	ID: "REH-05", Area: area, Level: conformance.Must, Rehearsal: true, Needs: conformance.NeedStandby,
	Title:     "a standby is unsealed after a container restart",
	Profiles:  conformance.ProfileFailover,
	Assertion: "a standby is unsealed again after its Vault container restarts in the same pod, as it is after the pod is recreated",
	Source:    "bank-vaults#259: the Vault container crashed, and the unsealer treated the pod as already unsealed",
	Observe:   "sends SIGTERM to Vault from inside the container of one standby, and reads sys/health on every pod. A pod that stays sealed is deleted and recreated",
	Timeout:   3*standby.BackWithin + 3*conformance.DefaultTimeout,
	Restarts:  "sends SIGTERM to Vault in one standby",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "Vault stays sealed after a container restart",
		Impact:  "A crashed container stays sealed without being noticed, and a second crash causes a loss of quorum.",
		Fix: "If a probe or an OOM kill restarted the sealed Vault, prevent that. " +
			"Otherwise, configure the unsealer to poll sys/seal-status on every pod every few seconds, instead of waiting for new pods.",
	},
}

var _ = conformance.Assert(reh05, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("verifying that Vault can lose a standby")
	states, err := checkPreconditions(ctx, r)
	if err != nil {
		return err
	}

	r.By("terminating Vault in a standby and waiting until it is unsealed")
	pod := leastRestarted(standbysOf(states), r.Target.Container)
	err = standby.RestartVault(ctx, r, pod)
	stayedSealed := errors.Is(err, standby.ErrLeft)
	if stayedSealed {
		_ = r.Proven(err) // the run may be canceled while the pod is recreated
		r.By("recreating the pod that stayed sealed")
		unsealer, _ := r.Target.Unsealer(ctx)
		restarted := trial.RepeatedExit(r, pod.Name) != "" // before the replacement is unsealed
		replaced := r.Guard.Repair(func() error { return standby.Restart(ctx, r, pod) })
		err = leftSealed(err, unsealer, restarted, replaced)
	}
	g.Expect(stayedSealed).To(BeFalse(), err)
	return err
})

// leastRestarted returns the standby with the fewest restarts, whose container has the shortest kubelet back-off.
func leastRestarted(standbys []target.PodState, container string) corev1.Pod {
	restarts := func(s target.PodState) int32 {
		status, _ := kube.ContainerStatus(&s.Pod, container)
		return status.RestartCount
	}
	return slices.MinFunc(standbys, func(a, b target.PodState) int { return cmp.Compare(restarts(a), restarts(b)) }).Pod
}

// leftSealed returns the error for a Vault that was not unsealed. replaced is the result of recreating its pod.
func leftSealed(err error, unsealer string, restarted bool, replaced error) error {
	after := "a replacement pod was unsealed"
	if replaced != nil {
		after = "a replacement pod did not recover either: " + replaced.Error()
	}
	if restarted { // by a probe or an OOM kill, which err names
		return fmt.Errorf("%w; %s", err, after)
	}
	return fmt.Errorf("%w; %s must poll Vault's seal status instead of waiting for new pods: after a crash or an OOM kill only the container restarts, and a second sealed pod causes a loss of quorum (%s)",
		err, cmp.Or(unsealer, "the unsealer"), after)
}
