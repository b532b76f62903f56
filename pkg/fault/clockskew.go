package fault

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"
	corev1 "k8s.io/api/core/v1"
)

var _ = madeOf(v1alpha1.KindTimeChaos)

// fakeClock is the name of the object file, embedded in the Chaos Mesh daemon, that replaces a process's clock.
const fakeClock = "fakeclock/fake_clock_gettime.o"

// clockScript succeeds if the daemon binary $1 contains fakeClock.
const clockScript = `grep -qaF "` + fakeClock + `" "$1"`

// clockError is the measurement error of Vault's clock, which is reported in whole seconds and with some latency.
const clockError = 3 * time.Second

// ClockSkew moves the clock of Vault in one pod forward or back. Monotonic time, which raft uses for its
// timeouts, is not affected.
type ClockSkew struct {
	Env *Env
	Pod string
	// By is the offset. A negative value moves the clock back.
	By time.Duration
	// Duration is the time after which the fault ends automatically, in whole seconds.
	Duration time.Duration
	// Clock returns the current time as reported by Vault in this pod.
	Clock func(context.Context) (time.Time, error)
}

// Kind returns "clock-skew".
func (f *ClockSkew) Kind() string { return "clock-skew" }

// Target returns the pod name and the clock offset.
func (f *ClockSkew) Target() string { return fmt.Sprintf("%s (%s)", f.Pod, f.By) }

func (*ClockSkew) Terminates(corev1.Pod) bool { return false }
func (*ClockSkew) Obstacles() Obstacle        { return NoUnseal }

// Inject creates a TimeChaos.
func (f *ClockSkew) Inject(ctx context.Context) (Injected, error) {
	if f.By.Abs() < 3*clockError {
		return nil, fmt.Errorf("%w: a clock offset of %s is too small to detect; use at least %s", ErrUnavailable, f.By, 3*clockError)
	}
	where, err := f.Env.findContainer(ctx, f.Pod)
	if err != nil {
		return nil, err
	}
	if err := f.Env.hasFakeClock(ctx, where.node); err != nil {
		return nil, err
	}
	before, err := f.offset(ctx)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	duration := f.Duration.Truncate(time.Second).String()
	created, err := f.Env.create(ctx, &v1alpha1.TimeChaos{
		ObjectMeta: f.Env.objectMeta("clock", f.Pod),
		Spec: v1alpha1.TimeChaosSpec{
			ContainerSelector: v1alpha1.ContainerSelector{
				PodSelector: podSelector(f.Env.Namespace, []string{f.Pod}), ContainerNames: []string{f.Env.Container},
			},
			TimeOffset: f.By.String(),
			ClockIds:   []string{"CLOCK_REALTIME"},
			Duration:   &duration,
		},
	})
	if err != nil {
		return nil, err
	}
	return &skewed{chaosObject: created, fault: f, before: before}, nil
}

// hasFakeClock checks that the Chaos Mesh daemon on a node was built with fakeClock.
func (e *Env) hasFakeClock(ctx context.Context, node string) error {
	daemon, err := e.daemonPod(ctx, node)
	if err != nil {
		return err
	}
	command := append(daemon.Spec.Containers[0].Command, "chaos-daemon")
	if _, err := e.onNode(ctx, node, clockScript, command[0]); err != nil {
		return fmt.Errorf("%w: the Chaos Mesh daemon on node %s (image %s) was built without %s, which is required to change clocks: %w",
			ErrUnavailable, node, daemon.Spec.Containers[0].Image, fakeClock, err)
	}
	return nil
}

// offset returns how far Vault's clock is ahead of the local clock.
func (f *ClockSkew) offset(ctx context.Context) (time.Duration, error) {
	if f.Clock == nil {
		return 0, errors.New("cannot query Vault's time: ClockSkew.Clock is not set")
	}
	vaultTime, err := f.Clock(ctx)
	if err != nil {
		return 0, fmt.Errorf("querying the time from Vault in pod %s: %w", f.Pod, err)
	}
	return time.Until(vaultTime), nil
}

type skewed struct {
	*chaosObject
	fault  *ClockSkew
	before time.Duration // the offset before the fault
}

// Witness waits until the time that Vault reports has shifted by the requested offset.
func (s *skewed) Witness(ctx context.Context) (Witness, error) {
	poll := witnessPoll{where: "the clock of Vault in pod " + s.fault.Pod + " ", unseen: "could not be read", diagnostics: s.diagnostics}
	return poll.await(ctx, func(ctx context.Context) (string, bool, error) {
		now, err := s.fault.offset(ctx)
		if err != nil {
			return "", false, fmt.Errorf("could not be read: %w", err)
		}
		evidence, moved := movedBy(s.fault.By, s.before, now)
		return evidence, moved, nil
	})
}

// movedBy reports whether the offset changed by the requested amount between two readings.
func movedBy(by, before, now time.Duration) (evidence string, moved bool) {
	got := now - before
	evidence = fmt.Sprintf("has moved by %s relative to the local clock", got.Round(time.Second))
	return strings.Replace(evidence, "by -", "back by ", 1), (got - by).Abs() <= clockError
}
