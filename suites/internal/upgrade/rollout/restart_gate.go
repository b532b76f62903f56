package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/run"
)

// errMayNotReturn stops an upgrade between two pods. It is not a finding about the new version.
var errMayNotReturn = errors.New("the upgrade cannot safely replace a pod")

// restartGate decides whether a pod may be replaced. The pods that do not have the new image yet must be able to return
// too, so that the upgrade does not stop halfway.
type restartGate struct {
	faults *fault.Env
	pods   func(context.Context) ([]corev1.Pod, error)
	image  string
	// permit is the result of the last decision.
	permit fault.Permit
}

func newRestartGate(v *target.Target, image string) (*restartGate, error) {
	faults, err := fault.NewEnv(v.Config, v.Namespace, v.Container, "", nil)
	if err != nil {
		return nil, err
	}
	faults.Target, faults.Upgrading, faults.Gates = v, true, run.LintGates{}.Of(v)
	return &restartGate{faults: faults, pods: v.Pods, image: image}, nil
}

// check retries failed requests. If last is set, it is the last request, and must succeed too.
func (g *restartGate) check(ctx context.Context, members []member, next string, last func(context.Context) error) error {
	retry := kube.Retry{Interval: pollInterval, Timeout: healthyTimeout, Permanent: func(err error) bool {
		return errors.Is(err, podspec.ErrUnschedulable) || errors.Is(err, target.ErrPeerRemoval) ||
			errors.Is(err, errReverted) || errors.Is(err, fault.ErrStopped)
	}}
	err := retry.Do(ctx, func(ctx context.Context) error {
		err := g.decide(ctx, members, next)
		if err != nil || last == nil {
			return err
		}
		return last(ctx)
	})
	switch {
	case err == nil, errors.Is(err, errReverted):
		return err
	case errors.Is(err, fault.ErrStopped):
		return fmt.Errorf("pod %s %w: %w", next, errNotReplaced, err)
	}
	return fmt.Errorf("%w: %w", errMayNotReturn, err)
}

func (g *restartGate) decide(ctx context.Context, members []member, next string) error {
	pods, err := g.pods(ctx)
	if err != nil {
		return err
	}
	d := fault.Disruption{InTurn: true}
	for _, pod := range pods {
		if pod.Name == next {
			d.Pods = append(d.Pods, pod)
		}
		if !slices.ContainsFunc(members, func(m member) bool { return m.name == pod.Name && m.image == g.image }) {
			d.Others = append(d.Others, pod)
		}
	}
	g.permit, err = g.faults.Decide(ctx, d)
	return err
}

// checkBeforeStart makes the decision before anything is changed. With override, the findings of lint block nothing.
// It then returns them.
func (g *restartGate) checkBeforeStart(ctx context.Context, members []member, override bool) (overridden, _ error) {
	if override {
		overridden = g.faults.Gates(ctx, fault.GateScope{})
	}
	if overridden != nil {
		g.faults.Gates = nil
	}
	return overridden, g.check(ctx, members, "", nil)
}
