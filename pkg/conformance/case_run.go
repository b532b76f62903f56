package conformance

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/promisecheck"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// By names the next step of the check with Ginkgo's By. Unlike that, it is safe in concurrent checks, in any goroutine
// and outside of Ginkgo.
func (r *Case) By(format string, args ...any) {
	if r.host.Runner != nil {
		r.host.BeginStep(r.Check.ID, fmt.Sprintf(format, args...))
	}
}

// Permits reports whether the run may cause the effects. Those that are irreversible require a Vault that vaultproof
// created for testing, or the user's consent. Outside a run, it permits nothing.
func (r *Case) Permits(effects Lasting) bool {
	return r.host.Runner != nil && effects&r.host.Forbidden == 0
}

// MayLogIn reports whether the run may create a role of its own in Vault's Kubernetes auth mounts, and log in with it.
func (r *Case) MayLogIn() bool { return r.host.MayLogIn }

// SingleTrial reports whether the profile limits the check to one injection. A check that otherwise disrupts every
// pod in turn then disrupts only the active one.
func (r *Case) SingleTrial() bool { return r.host.SingleTrial }

// MayReplaceVolume reports whether the user explicitly allowed the run to delete a standby's data volume. See also
// [Case.Permits].
func (r *Case) MayReplaceVolume() bool { return r.host.MayReplaceVolume }

// Runs reports whether the check with this ID is selected for the run and applies to this Vault.
func (r *Case) Runs(id string) bool { return r.host.Runs(id) }

// MeasuresOnly reports whether the check has no budget for this Vault. Such a check reports its timings, and fails
// only for problems that do not depend on duration.
func (r *Case) MeasuresOnly() bool { return r.Budget == 0 }

// OnKind reports whether Vault runs on the kind cluster that vaultproof created.
func (r *Case) OnKind() bool { return r.host.OnKind }

// OnTestVault reports whether vaultproof created this Vault for testing. Only such a run may cause every lasting effect.
func (r *Case) OnTestVault() bool { return r.Permits(^Lasting(0)) }

// InSandbox reports whether Vault was deployed from adapted manifests, without the user's keys and services.
func (r *Case) InSandbox() bool { return r.host.InSandbox }

// Size returns Vault's size at the start of the run, as far as it is known. The caller must not modify it.
func (r *Case) Size() report.Size { return *cmp.Or(r.host.Size, &report.Size{}) }

// UnsealsItself reports whether the run unseals restarted pods with the keys in the keys file (--unseal).
func (r *Case) UnsealsItself() bool { return r.host.UnsealsItself }

// KeepLogLine adds a line of a container's log to the evidence of the trials. The run redacts it.
func (r *Case) KeepLogLine(pod, container string, at time.Time, line []byte) {
	if r.host.Runner != nil {
		r.host.KeepLogLine(pod, container, at, line)
	}
}

// KeepExits adds the exits of a pod's containers to the evidence of the trials.
func (r *Case) KeepExits(pod *corev1.Pod) {
	if r.host.Runner != nil {
		r.host.KeepExits(pod, r.Target.Selector.Matches(labels.Set(pod.Labels)))
	}
}

// KeepHistoryResult makes the evaluation of the client history the evidence for the promise about writes.
func (r *Case) KeepHistoryResult(j promisecheck.Judgement) { r.host.KeepHistory(j) }

// Selected reports whether the run includes another check.
func (r *Case) Selected(id string) bool { return slices.Contains(r.host.Selected, id) }

// BudgetOf returns the outage budget of another check, or 0 if that check has none.
func (r *Case) BudgetOf(id string) time.Duration { return r.host.Budgets[id].P95 }
