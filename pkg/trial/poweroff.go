package trial

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/catalog"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// PowerOff returns a fault that powers off the active pod's node. It returns an error if nodes cannot be
// powered off, or if the node runs the control plane or a pod that measures this run.
func PowerOff(ctx context.Context, r *conformance.Case, active target.PodState) (fault.Fault, error) {
	return catalog.PowerOff(ctx, catalog.Aim{Faults: r.Faults, Vault: r.Target, Victim: active, Power: r.Power})
}

const (
	// powerOffDuration is how long the node stays off unless its pod is bypassed sooner. It exceeds the endpoint and
	// outage budgets, but not the time Kubernetes takes to detect the failure (50 s, or 40 s in older versions), so any
	// recovery is due to the stack itself. The node takes about as long again to boot.
	powerOffDuration = 12 * time.Second
	// unfencedPowerOffDuration is the limit for a Vault without a label fence. It is longer than Kubernetes takes to
	// detect the failure, because nothing else removes the pod from its Service.
	unfencedPowerOffDuration = 75 * time.Second
	// powerOffCheck is the check that the faults are reported under, regardless of which check runs them.
	powerOffCheck = "RES-04"
)

// Blackout is a trial in which the active pod's node was powered off and on again. Its events do not
// include operations.
type Blackout struct {
	Result
	// Before is the pod that was active. After is the pod with the same name once Vault was healthy again.
	Before, After corev1.Pod
}

// Blackouts powers the active pod's node off and on again, once per trial of the check. All checks of a
// run share the same trials, because each takes almost a minute. With an error, it returns the trials that
// were completed before it, which may still show a failure.
func Blackouts(ctx context.Context, r *conformance.Case) ([]Blackout, error) {
	// The error is part of the shared value, so that a second check never replaces the trials of the first.
	type outcome struct {
		trials []Blackout
		err    error
	}
	shared, err := conformance.Share(ctx, r, "blackouts", func(ctx context.Context) (outcome, error) {
		var before corev1.Pod
		var trials []Blackout
		_, err := onCluster(r).collect(ctx, Plan{
			Check: powerOffCheck,
			Make: func(ctx context.Context, _ []target.PodState, active target.PodState) (fault.Fault, error) {
				before = active.Pod
				return PowerOff(ctx, r, active)
			},
			Hold: func(ctx context.Context, hit ActiveFault) error {
				if hasTraits(r.Traits) && (!r.Traits.Fence || !r.Traits.ActiveRoute) {
					return FlowUntilBypassed(ctx, r, hit, hit.At.Add(unfencedPowerOffDuration))
				}
				return FlowUntilBypassed(ctx, r, hit, hit.At.Add(powerOffDuration+r.RoutingDelay))
			},
			Outage: r.BudgetOf(powerOffCheck),
		}, func(res Result) error {
			after, err := r.Target.Client.CoreV1().Pods(before.Namespace).Get(ctx, before.Name, metav1.GetOptions{})
			if apierrors.IsNotFound(err) && r.Traits.Deployment { // a Deployment may replace the pod
				after, err = &before, nil
			}
			if err != nil {
				return r.ObservationError(fmt.Errorf("reading pod %s after its node restarted: %w", before.Name, err))
			}
			res.Events = slices.DeleteFunc(res.Events, func(e timeline.Event) bool { return e.Kind == timeline.Operation })
			trials = append(trials, Blackout{Result: res, Before: before, After: *after})
			return nil
		})
		return outcome{trials, err}, nil
	})
	return shared.trials, cmp.Or(err, shared.err)
}
